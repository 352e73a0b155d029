#include "client/alert_task.h"

#include <netdb.h>
#include <stdlib.h>
#include <sys/utsname.h>

#include "base/file.h"
#include "base/names.h"
#include "base/secret.h"
#include "base/str.h"
#include "client/libcurl.h"
#include "model/delivery.h"
#include "worker/worker.h"

struct alert_task {
    CURL *curl;
    char *options; /* from descriptor 3 */
    char *body;    /* from the standard input; NULL if that is empty */
    char why[CURL_ERROR_SIZE];
};

/* libcurl itself reads the variables for a proxy, but not those for a CA. */
static void take_authorities(CURL *curl) {
    const char *file = getenv(getenv("CURL_CA_BUNDLE") != NULL ? "CURL_CA_BUNDLE" : "SSL_CERT_FILE");
    if (file != NULL)
        libcurl.easy_setopt(curl, CURLOPT_CAINFO, file);
    if (getenv("SSL_CERT_DIR") != NULL)
        libcurl.easy_setopt(curl, CURLOPT_CAPATH, getenv("SSL_CERT_DIR"));
}

/* Makes one transfer. After a failure, `why` has libcurl's reason. */
static CURLcode alert_task_perform(struct alert_task *task) {
    CURLcode code = libcurl.easy_perform(task->curl);
    if (task->why[0] == '\0')
        STR_SET(task->why, "%s", libcurl.easy_strerror(code));
    return code;
}

/* The input is a socket, which cannot be opened by a path. */
static int alert_task_run(enum delivery (*deliver)(struct alert_task *task)) {
    struct error error = {.text = "there is no message", .hint = "Only ttorchd uses --post."};
    auto_free char *options = file_read("/dev/fd/3");
    struct alert_task task = {.options = options};
    if (task.options == NULL || libcurl_load(&error) != OK || (task.curl = libcurl.easy_init()) == NULL)
        return worker_failed(&error);
    auto_free char *input = NULL;
    size_t size = 0;
    task.body = getdelim(&input, &size, '\0', stdin) > 0 ? input : NULL;
    take_authorities(task.curl);
    libcurl.easy_setopt(task.curl, CURLOPT_ERRORBUFFER, task.why);
    enum delivery outcome = deliver(&task);
    libcurl.easy_cleanup(task.curl);
    return (int)outcome;
}

/* ---- a webhook ---- */

/* Each line has the form: name = "value". */
static struct curl_slist *take_request_options(CURL *curl, char *options) {
    struct curl_slist *headers = NULL;
    for (char *line; (line = strsep(&options, "\n")) != NULL;) {
        const char *name = strsep(&line, "\""), *value = strsep(&line, "\"");
        if (value != NULL && str_starts_with(name, "url"))
            libcurl.easy_setopt(curl, CURLOPT_URL, value);
        else if (value != NULL)
            headers = libcurl.slist_append(headers, value);
    }
    libcurl.easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    return headers;
}

static size_t drop_answer(not_used const char *bytes, size_t size, size_t count, not_used void *user) {
    return size * count;
}

/* It follows no redirect: a login page would answer with 200. */
static enum delivery request(struct alert_task *task, const char *body) {
    long answer = 0;
    if (body != NULL)
        libcurl.easy_setopt(task->curl, CURLOPT_POSTFIELDS, body);
    if (alert_task_perform(task) != CURLE_OK) {
        fprintf(stderr, "%s\n", task->why);
        return DELIVERY_FAILED;
    }
    libcurl.easy_getinfo(task->curl, CURLINFO_RESPONSE_CODE, &answer);
    fprintf(stderr, "HTTP status %ld\n", answer); /* a ttorchd of release 0.4 reads these words */
    if (answer / 100 == 2)
        return DELIVERY_DONE;
    bool asks_for_retry = answer == 408 || answer == 425 || answer == 429;
    return answer / 100 == 4 && !asks_for_retry ? DELIVERY_REFUSED : DELIVERY_FAILED;
}

static enum delivery post(struct alert_task *task) {
    struct curl_slist *headers = take_request_options(task->curl, task->options);
    enum delivery outcome;
    libcurl.easy_setopt(task->curl, CURLOPT_PROTOCOLS, (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS));
    libcurl.easy_setopt(task->curl, CURLOPT_USERAGENT, "ttorch");
    libcurl.easy_setopt(task->curl, CURLOPT_TIMEOUT, (long)DELIVERY_HTTP_TIMEOUT_S);
    libcurl.easy_setopt(task->curl, CURLOPT_WRITEFUNCTION, drop_answer);
    do
        outcome = request(task, strsep(&task->body, DELIVERY_SEPARATOR));
    while (outcome == DELIVERY_DONE && task->body != NULL);
    libcurl.slist_free_all(headers);
    return outcome;
}

int alert_post(void) { return alert_task_run(post); }

/* ---- an e-mail ---- */

/* libcurl reports neither the words of a refusal nor a single refused recipient, so this reads the dialogue. */
struct dialogue {
    char address[80]; /* of the last command, such as "TO:<ann@example.org>"; "" if it has none */
    char refusal[120], refused_address[80];
    bool is_continued; /* the answer has more lines, of which the first says most */
    bool can_retry;    /* one of the refusals is temporary */
};

static int read_dialogue(not_used CURL *curl, curl_infotype type, const char *bytes, size_t size, void *user) {
    struct dialogue *dialogue = user;
    if (type != CURLINFO_HEADER_OUT && type != CURLINFO_HEADER_IN)
        return 0;
    char *line = STR_FORMAT("%.*s", (int)size, bytes);
    line[strcspn(line, "\r\n")] = '\0';
    text_clean(line);
    if (type == CURLINFO_HEADER_OUT) {
        bool has_address = str_starts_with(line, "MAIL FROM:") || str_starts_with(line, "RCPT TO:");
        STR_SET(dialogue->address, "%s", has_address ? line + strlen("MAIL ") : "");
    } else if ((line[0] == '4' || line[0] == '5') && !dialogue->is_continued) {
        STR_SET(dialogue->refusal, "%s", line);
        memcpy(dialogue->refused_address, dialogue->address, sizeof dialogue->address);
        dialogue->can_retry |= line[0] == '4';
    }
    dialogue->is_continued = strlen(line) > 3 && line[3] == '-';
    return 0;
}

static bool is_qualified(const char *name) { return name != NULL && host_is_name(name) && strchr(name, '.') != NULL; }

/* libcurl greets with the URL's path, or else with the host's name without its domain, which many servers refuse. A
 * host that has no full name uses the domain of the sender. */
static void set_url(CURL *curl, const char *server, const char *sender) {
    struct utsname host = {0};
    struct addrinfo *found = NULL;
    const char *name = host.nodename;
    if (uname(&host) == 0 && !is_qualified(name) &&
        getaddrinfo(name, NULL, &(struct addrinfo){.ai_flags = AI_CANONNAME}, &found) == 0)
        name = found->ai_canonname;
    if (!is_qualified(name))
        name = strchr(sender, '@') != NULL ? strchr(sender, '@') + 1 : "";
    libcurl.easy_setopt(curl, CURLOPT_URL, STR_FORMAT("%s%s%s", server, str_ends_with(server, "/") ? "" : "/", name));
    if (found != NULL)
        freeaddrinfo(found);
}

/* Each line has the form name=value. The caller frees `recipients`, also after a failure. */
static status take_mail_options(CURL *curl, char *options, struct curl_slist **recipients, struct error *error) {
    char password[1025];
    const char *server = "", *sender = "";
    for (char *value; (value = strsep(&options, "\n")) != NULL;) {
        const char *name = strsep(&value, "=");
        if (value == NULL || *value == '\0')
            continue;
        if (strcmp(name, "server") == 0) {
            server = value;
        } else if (strcmp(name, "tls") == 0) {
            libcurl.easy_setopt(curl, CURLOPT_USE_SSL, (long)CURLUSESSL_ALL);
        } else if (strcmp(name, "ca_file") == 0) {
            libcurl.easy_setopt(curl, CURLOPT_CAINFO, value);
            libcurl.easy_setopt(curl, CURLOPT_CAPATH, NULL);
        } else if (strcmp(name, "from") == 0) {
            sender = value;
        } else if (strcmp(name, "to") == 0) {
            for (const char *address; (address = strsep(&value, ",")) != NULL;)
                *recipients = libcurl.slist_append(*recipients, address + strspn(address, " "));
        } else if (strcmp(name, "user") == 0) {
            libcurl.easy_setopt(curl, CURLOPT_USERNAME, value);
        } else if (strcmp(name, "password_file") == 0) {
            if (secret_read(password, sizeof password, value, error) != OK)
                return error_prefix(error, "could not read the password");
            libcurl.easy_setopt(curl, CURLOPT_PASSWORD, password);
        }
    }
    libcurl.easy_setopt(curl, CURLOPT_MAIL_FROM, sender);
    set_url(curl, server, sender);
    return OK;
}

/* A server's answer to a login can quote the password, so only its numbers are shown. */
static void explain_failure(const struct alert_task *task, CURLcode code, const struct dialogue *dialogue) {
    const char *refusal = dialogue->refusal, *address = dialogue->refused_address;
    if (code == CURLE_UNSUPPORTED_PROTOCOL)
        fprintf(stderr, "this host's libcurl has no SMTP; replace libcurl-minimal with the full libcurl\n");
    else if (code == CURLE_USE_SSL_FAILED)
        fprintf(stderr, "the server has no STARTTLS; use its port with TLS, or set alerts.email.starttls=false\n");
    else if (code == CURLE_SSL_CACERT_BADFILE)
        fprintf(stderr, "could not read a CA in the PEM format: %s\n", task->why);
    else if (code == CURLE_PEER_FAILED_VERIFICATION)
        fprintf(stderr, "%.95s; check the server's name and alerts.email.ca_file\n", task->why);
    else if (code == CURLE_LOGIN_DENIED && *refusal == '\0')
        fprintf(stderr, "the server offers no login with a password\n");
    else if (code == CURLE_LOGIN_DENIED)
        fprintf(stderr, "the server refused the login (%.3s); check alerts.email.user and its password\n", refusal);
    else if (*refusal != '\0')
        fprintf(stderr, "the server refused %s%s: %s\n", code == CURLE_OK ? "only " : "",
                *address != '\0' ? address : "the message", refusal);
    else
        fprintf(stderr, "%s\n", task->why);
}

/* libcurl tries only the strongest method that a server offers, and many offer some that fail with a right password.
 * The plain ones are safe here, because a login needs verified TLS or loopback. */
static CURLcode perform_with_login(struct alert_task *task, const struct dialogue *dialogue) {
    libcurl.easy_setopt(task->curl, CURLOPT_LOGIN_OPTIONS, "AUTH=PLAIN;AUTH=LOGIN");
    CURLcode code = alert_task_perform(task);
    if (code != CURLE_LOGIN_DENIED || dialogue->refusal[0] != '\0')
        return code;
    libcurl.easy_setopt(task->curl, CURLOPT_LOGIN_OPTIONS, NULL); /* the server offers neither */
    return alert_task_perform(task);
}

static enum delivery transfer(struct alert_task *task, struct curl_slist *recipients, FILE *message) {
    struct dialogue dialogue = {0};
    CURL *curl = task->curl;
    libcurl.easy_setopt(curl, CURLOPT_PROTOCOLS, (long)(CURLPROTO_SMTP | CURLPROTO_SMTPS));
    libcurl.easy_setopt(curl, CURLOPT_PROXY, ""); /* a proxy would carry a login for loopback over the network */
    libcurl.easy_setopt(curl, CURLOPT_TIMEOUT, (long)DELIVERY_SMTP_TIMEOUT_S);
    libcurl.easy_setopt(curl, CURLOPT_MAIL_RCPT, recipients);
    libcurl.easy_setopt(curl, CURLOPT_MAIL_RCPT_ALLLOWFAILS, 1L); /* libcurl spells it so before 8.2 */
    libcurl.easy_setopt(curl, CURLOPT_UPLOAD, 1L);
    libcurl.easy_setopt(curl, CURLOPT_READDATA, message);
    libcurl.easy_setopt(curl, CURLOPT_DEBUGFUNCTION, read_dialogue);
    libcurl.easy_setopt(curl, CURLOPT_DEBUGDATA, &dialogue);
    libcurl.easy_setopt(curl, CURLOPT_VERBOSE, 1L);
    CURLcode code = perform_with_login(task, &dialogue);
    libcurl.easy_setopt(curl, CURLOPT_VERBOSE, 0L);
    if (code == CURLE_OK && dialogue.refused_address[0] == '\0')
        return DELIVERY_DONE;
    explain_failure(task, code, &dialogue);
    if (code == CURLE_OK)
        return DELIVERY_PARTIAL;
    long answer = 0;
    libcurl.easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &answer);
    return answer / 100 == 5 && !dialogue.can_retry ? DELIVERY_REFUSED : DELIVERY_FAILED;
}

static enum delivery send_mail(struct alert_task *task) {
    struct error error = {.text = "there is no message"};
    struct curl_slist *recipients = NULL;
    enum delivery outcome = DELIVERY_FAILED;
    FILE *message = task->body != NULL ? fmemopen(task->body, strlen(task->body), "r") : NULL;
    if (message != NULL && take_mail_options(task->curl, task->options, &recipients, &error) == OK)
        outcome = transfer(task, recipients, message);
    else
        fprintf(stderr, "%s\n", error.text);
    if (message != NULL)
        fclose(message);
    libcurl.slist_free_all(recipients);
    return outcome;
}

int alert_mail(void) { return alert_task_run(send_mail); }
