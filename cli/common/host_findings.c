#include "cli/common/host_findings.h"

#include <unistd.h>

#include "base/platform/firewalld.h"
#include "base/platform/selinux.h"
#include "postgres/files/pid_file.h"
#include "tasks/backup/restore/sandbox.h"

/* One command often opens a port for all members. */
static void add_finding(struct host_findings *findings, const struct words *text, const struct words *remedy) {
    for (unsigned i = 0; i < findings->count; i++)
        if (strcmp(findings->list[i].remedy, remedy->text) == 0)
            return;
    if (findings->count == HOST_FINDINGS_MAX)
        return;
    STR_SET(findings->list[findings->count].text, "%s", text->text);
    STR_SET(findings->list[findings->count].remedy, "%s", remedy->text);
    findings->count++;
}

static void check_port(struct host_findings *findings, struct firewalld *firewalld, unsigned port, const char *host,
                       const char *who) {
    struct words text, remedy;
    if (port != 0 && firewalld_find_closed(firewalld, port, host, who, &text, &remedy))
        add_finding(findings, &text, &remedy);
}

/* The addresses of load balancers, and of members that have not joined yet, are not known. */
static void check_firewalld(struct host_findings *findings, const struct config *config) {
    const struct config_member *own = &config->members[config->self];
    struct firewalld *firewalld;
    struct error error;
    if (firewalld_open(&firewalld, &error) == FAILED)
        STR_ADD(findings->notes, "%s.\n", error.text);
    if (firewalld == NULL)
        return;
    for (const struct config_member *other = config->members; other < config->members + config->members_count;
         other++) {
        if (other == own && config->members_count > 1)
            continue;
        check_port(findings, firewalld, own->peer_port, other->peer_host, other != own ? other->name : NULL);
        if (config_member_has_data(other))
            check_port(findings, firewalld, own->postgres_port, other->peer_host, other != own ? other->name : NULL);
    }
    bool is_everywhere = STR_IS_ONE_OF(config->http_listen, "*", "0.0.0.0", "::");
    if (config->http_listen[0] != '\0')
        check_port(findings, firewalld, config->http_port, is_everywhere ? own->peer_host : config->http_listen, NULL);
    firewalld_close(firewalld);
}

/* PostgreSQL also reads files in ttorchd's directory. */
static void check_selinux(struct host_findings *findings, const struct config *config) {
    const char *const directories[] = {config->postgresql.data_directory, config->data_directory};
    struct words text, remedy;
    if (!selinux_is_enforcing())
        return;
    STR_ADD(findings->notes, "%s\n", SELINUX_NOTE);
    pid_t postmaster = pid_file_read_postmaster(directories[0]);
    for (unsigned i = 0; postmaster != 0 && i < 2; i++)
        if (selinux_find_wrong_label(postmaster, directories[i], &text, &remedy))
            add_finding(findings, &text, &remedy);
}

/* An operator can rarely change what the kernel's sandbox lacks, so doctor prints notes instead of warnings. */
static void check_sandbox(struct host_findings *findings, const struct config *config) {
    char limits[ERROR_TEXT_MAX] = "";
    if (config_member_has_data(&config->members[config->self]))
        sandbox_describe_limits(limits, sizeof limits);
    if (limits[0] != '\0')
        STR_ADD(findings->notes, "On this host, %s.\n", limits);
}

void host_findings_collect(struct host_findings *ret_findings, const char *settings_file) {
    auto_free struct config *config = config_new_for_client(settings_file, NULL);
    *ret_findings = (struct host_findings){.count = 0};
    if (config != NULL) {
        STR_SET(ret_findings->member, "%s", config->member);
        check_firewalld(ret_findings, config);
        check_selinux(ret_findings, config);
        check_sandbox(ret_findings, config);
    }
}

void host_findings_warn(const char *settings_file) {
    struct host_findings findings;
    host_findings_collect(&findings, settings_file);
    fflush(stdout);
    for (unsigned i = 0; i < findings.count; i++)
        fprintf(stderr, "warning: %s\nhint: To solve this: %s\n", findings.list[i].text, findings.list[i].remedy);
    fputs(findings.notes, stderr);
}
