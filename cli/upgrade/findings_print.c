#include "cli/upgrade/findings_print.h"

#include "client/text.h"

void findings_print(FILE *out, const char *title, const json_t *findings) {
    const json_t *finding;
    size_t i;
    json_array_foreach(findings, i, finding) {
        const char *member = text_of(finding, "member"), *remedy = text_of(finding, "remedy");
        if (i == 0)
            fprintf(out, "\n%s\n", title);
        fprintf(out, "  - %s%s%s\n", member, *member != '\0' ? ": " : "", text_of(finding, "text"));
        if (*remedy != '\0')
            fprintf(out, "    %s\n", remedy);
    }
}
