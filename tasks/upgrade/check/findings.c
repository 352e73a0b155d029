#include "tasks/upgrade/check/findings.h"

#include "base/controls.h"
#include "base/str.h"

#define ROOM_FOR_NAMES (REASON_MAX_LENGTH - sizeof " and 100000 more")

static const char *const levels[] = {
    [FINDING_FAILURE] = "failure", [FINDING_WARNING] = "warning", [FINDING_LEFT_OUT] = "left_out"};

json_t *finding_string(const char *text) {
    char *clean = STR_FORMAT("%s", text);
    controls_blank(clean);
    json_t *string = json_string(clean);
    for (char *at = clean; string == NULL && *at != '\0'; at++)
        *at = (char)((unsigned char)*at < 128 ? *at : '?');
    return string != NULL ? string : json_string(clean);
}

json_t *findings_add(json_t *findings, enum finding_level level, const char *topic, const struct error *error) {
    json_t *text = finding_string(error->text), *finding;
    size_t i;
    json_array_foreach(findings, i, finding) {
        if (json_equal(json_object_get(finding, "text"), text)) {
            json_decref(text);
            return finding;
        }
    }
    finding = json_pack("{s:s, s:s, s:o, s:o}", "level", levels[level], "topic", topic, "text", text, "remedy",
                        finding_string(error->hint));
    json_array_append_new(findings, finding);
    return finding;
}

json_t *findings_add_objects(json_t *findings, enum finding_level level, const char *topic, const char *what,
                             const char *database, json_t *objects, const char *remedy) {
    struct error error;
    size_t count = json_array_size(objects), named = 0;
    if (count == 0) {
        json_decref(objects);
        return NULL;
    }
    error_set_hint(&error, remedy, "%s%s%s:", what, database != NULL ? ", in database " : "",
                   database != NULL ? database : "");
    for (; named < count; named++) {
        const char *name = json_string_value(json_array_get(objects, named));
        if (named > 0 && strlen(error.text) + strlen(name) + 2 > ROOM_FOR_NAMES)
            break;
        STR_ADD(error.text, "%s %s", named > 0 ? "," : "", name);
    }
    if (named < count)
        STR_ADD(error.text, " and %zu more", count - named);
    json_t *finding = findings_add(findings, level, topic, &error);
    if (database != NULL)
        json_object_set_new(finding, "database", finding_string(database));
    json_object_set_new(finding, "objects", objects);
    json_object_set_new(finding, "summary", json_string(what));
    return finding;
}

bool finding_is(const json_t *finding, enum finding_level level) {
    const char *word = json_string_value(json_object_get(finding, "level"));
    return word != NULL && strcmp(word, levels[level]) == 0;
}

json_t *findings_select(const json_t *findings, enum finding_level level) {
    json_t *selected = json_array(), *finding;
    size_t i;
    json_array_foreach(findings, i, finding) {
        if (finding_is(finding, level))
            json_array_append(selected, finding);
    }
    return selected;
}

unsigned findings_count(const json_t *findings, enum finding_level level) {
    json_auto_t *selected = findings_select(findings, level);
    return (unsigned)json_array_size(selected);
}
