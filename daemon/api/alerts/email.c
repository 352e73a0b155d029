/* The message follows RFC 5322, its body RFC 2045, and its subject RFC 2047. */
#include "daemon/api/alerts/email.h"

#include <strings.h>
#include <sys/utsname.h>
#include <time.h>

#include "base/str.h"
#include "config/settings.h"

#define SUBJECT_SIZE 120
#define WORD_FULL    42 /* with one more character and its frame, an encoded word still fits into 76 columns */
#define LINE_FULL    72 /* the same for a line of the body */

/* ---- the way to the server ---- */

static bool is_on_loopback(const struct config_email *email) {
    char host[HOST_MAX_LENGTH + 1];
    uint16_t port;
    return mail_server_read(email->server, host, &port) && host_is_loopback(host);
}

/* The host's own mail server rarely has a certificate for "localhost". */
static bool needs_tls(const struct config_email *email) {
    bool is_own_relay = is_on_loopback(email) && email->user[0] == '\0' && email->ca_file[0] == '\0';
    return strncasecmp(email->server, "smtps", 5) == 0 || (email->starttls && !is_own_relay);
}

const char *email_find_fault(const struct config_email *email) {
    if ((email->user[0] == '\0') != (email->password_file[0] == '\0'))
        return "a login needs both alerts.email.user and alerts.email.password_file";
    if (email->user[0] != '\0' && !needs_tls(email) && !is_on_loopback(email))
        return "ttorch sends no password without TLS; set alerts.email.starttls=true";
    return NULL;
}

/* The result is valid until the next call. */
static const char *choose_sender(const struct config_email *email) {
    static char own[sizeof email->from];
    struct utsname host;
    if (email->from[0] != '\0')
        return email->from;
    if (mailbox_is_valid(email->user))
        return email->user;
    return STR_SET(own, "ttorch@%s", uname(&host) == 0 && host_is_name(host.nodename) ? host.nodename : "localhost");
}

void email_options(const struct config_email *email, char ret_options[static EMAIL_OPTIONS_MAX]) {
    str_print(ret_options, EMAIL_OPTIONS_MAX,
              "server=%s\ntls=%s\nca_file=%s\nfrom=%s\nto=%s\nuser=%s\npassword_file=%s\n", email->server,
              needs_tls(email) ? "required" : "", email->ca_file, choose_sender(email), email->to, email->user,
              email->password_file);
}

/* ---- the message ---- */

static bool is_literal(char byte, const char *special) {
    return byte >= ' ' && byte <= '~' && strchr(special, byte) == NULL;
}

/* Returns the number of columns. */
static int print_byte(FILE *out, char byte, const char *special) {
    return is_literal(byte, special) ? fprintf(out, "%c", byte) : fprintf(out, "=%02X", (unsigned char)byte);
}

/* A text with "=" is encoded too: a role's name could look like an encoded word. */
static void print_subject(FILE *out, const char *text) {
    const char *at = text;
    while (is_literal(*at, "="))
        at++;
    if (*at == '\0') {
        fprintf(out, "Subject: %s\r\n", text);
        return;
    }
    fputs("Subject:", out);
    while (*text != '\0') {
        fputs(" =?utf-8?Q?", out);
        for (int width = 0; *text != '\0' && (width < WORD_FULL || (*text & 0xC0) == 0x80); text++)
            width += print_byte(out, *text, "=?_ ");
        fputs("?=\r\n", out);
    }
}

static void print_body(FILE *out, const char *text) {
    for (int width = 0; *text != '\0'; text++) {
        if (*text == '\n' || width >= LINE_FULL) {
            fputs(*text == '\n' ? "\r\n\r\n" : "=\r\n", out);
            width = 0;
        }
        if (*text != '\n')
            width += print_byte(out, *text, "=");
    }
    fputs("\r\n", out);
}

/* Starts come before ends, and then the more serious alert. Among equals, a failover says most. */
static unsigned rank_news(const struct alert_news *news) {
    if (news->alert->is_below_cause)
        return 0;
    return (news->ended ? 0 : 100) + 10 * news->alert->severity + (news->alert->role == ROLE_FAILOVER);
}

static char *make_headline(const struct alert_message *message) {
    const struct alert_news *best = message->news;
    for (unsigned i = 1; i < message->count; i++)
        if (rank_news(&message->news[i]) > rank_news(best))
            best = &message->news[i];
    struct alert alert = *best->alert;
    struct alert_news news = *best;
    alert.remedy[0] = '\0'; /* a subject would cut it off */
    news.alert = &alert;
    return webhook_text(&(struct alert_message){.config = message->config, .news = &news, .count = 1});
}

/* Auto-Submitted stops automatic replies (RFC 3834). */
static void print_headers(FILE *out, const struct config *config, uint64_t wall_ms) {
    const char *sender = choose_sender(&config->alerts.email);
    const time_t seconds = (time_t)(wall_ms / 1000);
    char date[40];
    strftime(date, sizeof date, "%a, %d %b %Y %H:%M:%S +0000", gmtime_r(&seconds, &(struct tm){0}));
    fprintf(out,
            "Date: %s\r\nFrom: ttorch on %s <%s>\r\nTo: %s\r\nMessage-ID: <%llu.%s.%s%s>\r\n"
            "Auto-Submitted: auto-generated\r\nMIME-Version: 1.0\r\nContent-Type: text/plain; charset=utf-8\r\n"
            "Content-Transfer-Encoding: quoted-printable\r\n",
            date, config->member, sender, config->alerts.email.to, (unsigned long long)wall_ms, config->member,
            config->cluster, strchrnul(sender, '@'));
}

char *email_message(const struct alert_message *message, uint64_t wall_ms) {
    auto_free char *headline = make_headline(message), *body = webhook_text(message);
    char *text = NULL, subject[SUBJECT_SIZE];
    FILE *out = STR_STREAM_REQUIRED(&text);
    print_headers(out, message->config, wall_ms);
    print_subject(out, STR_SET(subject, "%s", headline));
    fputs("\r\n", out);
    print_body(out, body);
    fclose(out);
    return text;
}
