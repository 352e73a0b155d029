#include "cli/common/incidents.h"

#include "base/str.h"
#include "client/text.h"

const char *incident_consequence(const json_t *condition) {
    return json_string_value(json_object_get(json_object_get(condition, "consequence"), "text"));
}

bool incident_has(const json_t *conditions, const json_t *condition) {
    for (size_t i = 0; i < json_array_size(conditions); i++)
        if (json_array_get(conditions, i) == condition)
            return incident_consequence(condition) != NULL ||
                   incident_consequence(json_array_get(conditions, i + 1)) != NULL;
    return false;
}

bool incident_covers_problem(const json_t *conditions, const char *member, const json_t *problem) {
    EACH_ROW(row, conditions)
        if (strcmp(text_of(row, "member"), member) == 0 && strcmp(text_of(row, "kind"), text_of(problem, "kind")) == 0)
            return incident_consequence(row) != NULL ||
                   (incident_has(conditions, row) && strcmp(text_of(row, "remedy"), text_of(problem, "remedy")) == 0);
    return false;
}

void incident_add_host(char *hosts, size_t size, const char *host) {
    if (*host != '\0' && strstr(STR_FORMAT("%s,", hosts), STR_FORMAT(" %s,", host)) == NULL)
        str_append(hosts, size, "%s %s", *hosts == '\0' ? ", on" : ",", host);
}
