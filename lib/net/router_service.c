#include "net/router_service.h"

#include <pb_decode.h>
#include <pb_encode.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/names.h"
#include "base/panic.h"
#include "net/connection.h"
#include "net/router_link.h"
#include "net/router_ports.h"
#include "net/share.h"

#define TICK_MS            1000
#define CENSUS_DELAY_MS    50  /* the reports that answer one round of pings wake the owner once */
#define PINGS_PER_TICK     250 /* with more routers, each is asked less often, */
#define PING_TICKS_MAX     5   /* but at least so often */
#define FRAMES_PER_TICK    20  /* a router sends one for each ping */
#define ARRIVALS_MAX       (ROUTER_LINKS_MAX / 4)
#define DESCRIPTORS_WANTED (4 * ROUTER_LINKS_MAX) /* routers get a quarter, and a sixteenth while they wait */

struct admission {
    RouterVerdict_Kind verdict;
    struct router_pass *passes;
    unsigned count;
};

struct encoded_routes {
    bool fresh;
    size_t length;
    uint8_t bytes[];
};

struct guest {
    TAILQ_ENTRY(guest) entry;
    struct router_service *service;
    struct router_link *link;
    struct share place;            /* until it has proven its token */
    struct router_process process; /* its name is "" before the hello */
    uint8_t key[KEY_BYTES];
    bool has_reported;
    unsigned ticks_since_ping, frames_in_tick;
};

struct router_service {
    struct router_service_callbacks callbacks;
    void *user;
    unsigned guests_max;
    pthread_t thread;
    uv_async_t wake_owner, wake_thread;

    /* What the two threads pass to each other, under the mutex. */
    pthread_mutex_t mutex;
    atomic_bool has_news; /* of the next three */
    bool has_new_admission;
    struct admission new_admission;
    struct encoded_routes *new_routes;
    int arrivals[ARRIVALS_MAX];
    unsigned arrivals_count;
    bool ends;
    struct router_census new_census; /* its list is NULL if there is none */

    /* Only the thread uses the rest. */
    uv_loop_t loop;
    uv_timer_t tick, census_timer;
    TAILQ_HEAD(, guest) guests; /* the oldest first */
    unsigned guests_count;
    struct shares strangers;
    struct admission admission;
    struct encoded_routes *routes;
    struct notices notices;
};

static void free_admission(struct admission *admission) {
    if (admission->passes != NULL)
        explicit_bzero(admission->passes, admission->count * sizeof *admission->passes);
    free(admission->passes);
    *admission = (struct admission){0};
}

__attribute__((format(printf, 2, 3))) static void add_notice(struct router_service *service, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    notices_add(&service->notices, format, arguments);
    va_end(arguments);
}

/* ---- the census ---- */

static int compare_processes(const void *left, const void *right) {
    const struct router_process *a = left, *b = right;
    int order = strcmp(a->name, b->name);
    if (order == 0)
        order = strcmp(a->report.host, b->report.host);
    return order != 0 ? order : (a->report.run_id > b->report.run_id) - (a->report.run_id < b->report.run_id);
}

/* A process counts once, also if it follows this member under two addresses. */
static void on_census_due(uv_timer_t *timer) {
    struct router_service *service = timer->data;
    struct router_census census = {.list = memory_zeroed((service->guests_count + 1) * sizeof *census.list)};
    unsigned count = 0;
    for (struct guest *guest = TAILQ_FIRST(&service->guests); guest != NULL; guest = TAILQ_NEXT(guest, entry))
        if (guest->has_reported)
            census.list[count++] = guest->process;
    qsort(census.list, count, sizeof *census.list, compare_processes);
    for (unsigned i = 0; i < count; i++)
        if (census.count == 0 || compare_processes(&census.list[census.count - 1], &census.list[i]) != 0)
            census.list[census.count++] = census.list[i];
    pthread_mutex_lock(&service->mutex);
    struct router_process *unread = service->new_census.list;
    service->new_census = census;
    pthread_mutex_unlock(&service->mutex);
    free(unread);
    uv_async_send(&service->wake_owner);
}

static void plan_census(struct router_service *service) {
    if (!uv_is_active((uv_handle_t *)&service->census_timer))
        uv_timer_start(&service->census_timer, on_census_due, CENSUS_DELAY_MS, 0);
}

/* ---- one router ---- */

static void drop_guest(struct guest *guest) {
    struct router_service *service = guest->service;
    router_link_close(guest->link);
    if (guest->has_reported)
        plan_census(service);
    TAILQ_REMOVE(&service->guests, guest, entry);
    share_leave(&guest->place);
    service->guests_count--;
    explicit_bzero(guest, sizeof *guest);
    free(guest);
}

static void send_verdict(struct guest *guest, RouterVerdict_Kind kind) {
    router_link_send_message(guest->link, FRAME_ROUTER_VERDICT, RouterVerdict_fields, &(RouterVerdict){kind});
}

static int compare_name(const void *name, const void *pass) {
    return strcmp(name, ((const struct router_pass *)pass)->name);
}

static const struct router_pass *find_pass(const struct admission *admission, const char *name) {
    return admission->count > 0
               ? bsearch(name, admission->passes, admission->count, sizeof *admission->passes, compare_name)
               : NULL;
}

/* A member without a majority may have missed that this router was added. */
static RouterVerdict_Kind judge_guest(const struct router_service *service, const struct router_pass *pass) {
    if (service->admission.verdict != RouterVerdict_Kind_WELCOME)
        return service->admission.verdict;
    if (service->routes == NULL || (pass == NULL && !service->routes->fresh))
        return RouterVerdict_Kind_NOT_READY;
    if (pass == NULL)
        return RouterVerdict_Kind_UNKNOWN;
    return service->guests_count > service->guests_max ? RouterVerdict_Kind_FULL : RouterVerdict_Kind_WELCOME;
}

static status take_hello(struct guest *guest, const struct frame *frame, struct error *error) {
    struct router_service *service = guest->service;
    RouterHello hello = RouterHello_init_zero;
    pb_istream_t stream = pb_istream_from_buffer(frame->payload, frame->length);
    if (!pb_decode(&stream, RouterHello_fields, &hello) || !name_is_valid(hello.name))
        return error_set(error, "malformed hello");
    const struct router_pass *pass = find_pass(&service->admission, hello.name);
    RouterVerdict_Kind verdict = judge_guest(service, pass);
    send_verdict(guest, verdict);
    if (verdict == RouterVerdict_Kind_UNKNOWN || verdict == RouterVerdict_Kind_FULL)
        add_notice(service, "refused router %s from %s: %s", hello.name, guest->process.address,
                   pass == NULL ? "the cluster has no such router" : "too many routers are connected");
    if (pass == NULL || verdict != RouterVerdict_Kind_WELCOME) {
        drop_guest(guest);
        return OK;
    }
    struct key key = {0};
    memcpy(guest->process.name, pass->name, sizeof pass->name);
    memcpy(guest->key, pass->key, KEY_BYTES);
    memcpy(key.bytes, pass->key, KEY_BYTES);
    status result = router_link_secure(guest->link, &key, error);
    explicit_bzero(&key, sizeof key);
    return result;
}

static void make_printable(char *text) {
    for (; *text != '\0'; text++)
        if (*text < ' ' || *text > '~')
            *text = '?';
}

static status take_report(struct guest *guest, const struct frame *frame, struct error *error) {
    RouterReport report;
    memset(&report, 0, sizeof report); /* also its padding, for memcmp */
    pb_istream_t stream = pb_istream_from_buffer(frame->payload, frame->length);
    if (++guest->frames_in_tick > FRAMES_PER_TICK)
        return error_set(error, "too many reports");
    if (!pb_decode(&stream, RouterReport_fields, &report))
        return error_set(error, "malformed report");
    if (report.ports_salt != 0 && report.link_mark != router_ports_mark_end(guest->link->socket, false))
        report.ports_salt = 0; /* PostgreSQL can see other ports than the router has */
    make_printable(report.host);
    make_printable(report.version);
    make_printable(report.site);
    make_printable(report.url_address);
    make_printable(report.blocker);
    if (report.left.servers_count > guest->process.report.left.servers_count) /* a stop waits for this news */
        uv_timer_start(&guest->service->census_timer, on_census_due, 0, 0);
    if (!guest->has_reported || memcmp(&report, &guest->process.report, sizeof report) != 0)
        plan_census(guest->service);
    memcpy(&guest->process.report, &report, sizeof report);
    guest->has_reported = true;
    return OK;
}

static status on_frame(struct router_link *link, const struct frame *frame, struct error *error) {
    if (frame->type != (link->is_secured ? FRAME_ROUTER_REPORT : FRAME_ROUTER_HELLO))
        return error_set(error, "unexpected frame %d", frame->type);
    return link->is_secured ? take_report(link->user, frame, error) : take_hello(link->user, frame, error);
}

static void send_routes(struct guest *guest) {
    router_link_send(guest->link, FRAME_ROUTES, guest->service->routes->bytes, guest->service->routes->length);
}

static void on_secured(struct router_link *link) {
    share_leave(&((struct guest *)link->user)->place);
    send_routes(link->user);
    router_link_send(link, FRAME_PING, NULL, 0);
}

/* Routers come and go with their applications, so the end of an open link is not worth a line. */
static void on_ended(struct router_link *link, enum link_end end, const struct error *why) {
    struct guest *guest = link->user;
    const struct router_process *process = &guest->process;
    if (end == LINK_WRONG_KEY)
        add_notice(guest->service, "refused router %s from %s: it has another token", process->name, process->address);
    else if (!link->is_secured)
        add_notice(guest->service, "connection from %s dropped: %s", process->address, why->text);
    drop_guest(guest);
}

/* ---- all routers ---- */

static void apply_admission(struct router_service *service) {
    for (struct guest *guest = TAILQ_FIRST(&service->guests), *next; guest != NULL; guest = next) {
        const struct router_pass *pass = find_pass(&service->admission, guest->process.name);
        RouterVerdict_Kind verdict = service->admission.verdict;
        next = TAILQ_NEXT(guest, entry);
        if (verdict == RouterVerdict_Kind_WELCOME && (pass == NULL || memcmp(pass->key, guest->key, KEY_BYTES) != 0))
            verdict = RouterVerdict_Kind_REMOVED;
        if (guest->process.name[0] == '\0' || verdict == RouterVerdict_Kind_WELCOME)
            continue;
        if (guest->link->is_secured)
            send_verdict(guest, verdict);
        drop_guest(guest);
    }
}

static void take_news(struct router_service *service) {
    if (!atomic_load(&service->has_news))
        return;
    pthread_mutex_lock(&service->mutex);
    bool has_admission = service->has_new_admission;
    struct admission admission = service->new_admission;
    struct encoded_routes *routes = service->new_routes;
    service->has_new_admission = false;
    service->new_admission = (struct admission){0};
    service->new_routes = NULL;
    atomic_store(&service->has_news, false);
    pthread_mutex_unlock(&service->mutex);
    if (has_admission) {
        free_admission(&service->admission);
        service->admission = admission;
        apply_admission(service);
    }
    if (routes == NULL)
        return;
    free(service->routes);
    service->routes = routes;
    for (struct guest *guest = TAILQ_FIRST(&service->guests); guest != NULL; guest = TAILQ_NEXT(guest, entry))
        if (guest->link->is_secured) // NOLINT(clang-analyzer-unix.Malloc): it cannot follow TAILQ_REMOVE
            send_routes(guest);
}

/* One turn of the loop can have a thousand handshakes, and news must not wait for them. */
static void on_link_wakes(struct router_link *link) { take_news(((struct guest *)link->user)->service); }

static void on_tick(uv_timer_t *timer) {
    struct router_service *service = timer->data;
    unsigned ping_ticks = 1 + service->guests_count / PINGS_PER_TICK;
    nsec now = time_now();
    for (struct guest *guest = TAILQ_FIRST(&service->guests), *next; guest != NULL; guest = next) {
        next = TAILQ_NEXT(guest, entry);
        guest->frames_in_tick = 0;
        guest->ticks_since_ping++;
        if (guest->link->is_secured &&
            (guest->ticks_since_ping >= ping_ticks || guest->ticks_since_ping >= PING_TICKS_MAX)) {
            guest->ticks_since_ping = 0;
            router_link_send(guest->link, FRAME_PING, NULL, 0);
        }
        router_link_expire(guest->link, now);
    }
    if (service->guests_count == 0)
        uv_timer_stop(timer);
}

/* Connections that have not proven a token cannot keep a router out. */
static void make_room(struct router_service *service) {
    if (service->guests_count >= service->guests_max && service->strangers.count > 0)
        drop_guest(shares_find_greediest(&service->strangers));
}

static void add_guest(struct router_service *service, int socket) {
    static const struct router_link_callbacks callbacks = {
        .wakes = on_link_wakes, .secured = on_secured, .frame = on_frame, .ended = on_ended};
    struct sockaddr_storage address;
    socklen_t size = sizeof address;
    struct guest *guest = memory_zeroed(sizeof *guest);
    make_room(service);
    guest->service = service;
    if (getpeername(socket, (struct sockaddr *)&address, &size) == 0)
        uv_ip_name((struct sockaddr *)&address, guest->process.address, sizeof guest->process.address);
    guest->link = router_link_adopt(&service->loop, socket, &callbacks, guest, NULL);
    if (guest->link == NULL) {
        free(guest);
        return;
    }
    TAILQ_INSERT_TAIL(&service->guests, guest, entry);
    share_take(&guest->place, &service->strangers, origin_of(socket), guest);
    service->guests_count++;
    if (!uv_is_active((uv_handle_t *)&service->tick))
        uv_timer_start(&service->tick, on_tick, TICK_MS, TICK_MS);
}

static void close_thread_handles(struct router_service *service) {
    uv_close((uv_handle_t *)&service->tick, NULL);
    uv_close((uv_handle_t *)&service->census_timer, NULL);
    uv_close((uv_handle_t *)&service->wake_thread, NULL);
}

static void on_thread_woken(uv_async_t *wake) {
    struct router_service *service = wake->data;
    int arrivals[ARRIVALS_MAX];
    pthread_mutex_lock(&service->mutex);
    unsigned count = service->arrivals_count;
    bool ends = service->ends;
    memcpy(arrivals, service->arrivals, count * sizeof *arrivals);
    service->arrivals_count = 0;
    pthread_mutex_unlock(&service->mutex);
    /* This follows the mutex. uv_async_send() wakes nobody if it sees a pending call, and on arm64 it can look before
     * this thread sees has_news. */
    take_news(service);
    for (unsigned i = 0; i < count; i++)
        add_guest(service, arrivals[i]);
    if (!ends)
        return;
    for (struct guest *guest = TAILQ_FIRST(&service->guests), *next; guest != NULL; guest = next) {
        next = TAILQ_NEXT(guest, entry);
        drop_guest(guest);
    }
    close_thread_handles(service);
}

static void *run_thread(void *data) {
    struct router_service *service = data;
    pthread_setname_np(pthread_self(), "routers");
    uv_run(&service->loop, UV_RUN_DEFAULT);
    return NULL;
}

/* ---- on the owner's loop ---- */

void router_service_take(struct router_service *service, int socket) {
    pthread_mutex_lock(&service->mutex);
    bool has_room = service->arrivals_count < service->guests_max / 4;
    if (has_room)
        service->arrivals[service->arrivals_count++] = socket;
    pthread_mutex_unlock(&service->mutex);
    if (has_room)
        uv_async_send(&service->wake_thread);
    else
        close(socket); /* the router tries again */
}

void router_service_admit(struct router_service *service, RouterVerdict_Kind verdict, struct router_pass *passes,
                          unsigned count) {
    pthread_mutex_lock(&service->mutex);
    struct admission unread = service->new_admission;
    service->new_admission = (struct admission){verdict, passes, count};
    service->has_new_admission = true;
    atomic_store(&service->has_news, true);
    pthread_mutex_unlock(&service->mutex);
    uv_async_send(&service->wake_thread);
    free_admission(&unread);
}

void router_service_tell(struct router_service *service, const Routes *routes) {
    struct encoded_routes *encoded = memory_require(malloc(sizeof *encoded + Routes_size));
    pb_ostream_t stream = pb_ostream_from_buffer(encoded->bytes, Routes_size);
    bool is_encoded = pb_encode(&stream, Routes_fields, routes);
    require(is_encoded);
    encoded->fresh = routes->fresh;
    encoded->length = stream.bytes_written;
    pthread_mutex_lock(&service->mutex);
    struct encoded_routes *unread = service->new_routes;
    service->new_routes = encoded;
    atomic_store(&service->has_news, true);
    pthread_mutex_unlock(&service->mutex);
    uv_async_send(&service->wake_thread);
    free(unread);
}

static void on_owner_woken(uv_async_t *wake) {
    struct router_service *service = wake->data;
    pthread_mutex_lock(&service->mutex);
    struct router_census census = service->new_census;
    service->new_census = (struct router_census){0};
    pthread_mutex_unlock(&service->mutex);
    if (census.list != NULL)
        service->callbacks.census(service->user, census);
}

/* Raft, PostgreSQL and HTTP must not run out of descriptors because of routers. */
static unsigned find_guests_max(void) {
    struct rlimit limit = {0};
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < DESCRIPTORS_WANTED) {
        limit.rlim_cur = limit.rlim_max < DESCRIPTORS_WANTED ? limit.rlim_max : DESCRIPTORS_WANTED;
        (void)setrlimit(RLIMIT_NOFILE, &limit);
        (void)getrlimit(RLIMIT_NOFILE, &limit);
    }
    return limit.rlim_cur < DESCRIPTORS_WANTED ? (unsigned)limit.rlim_cur / 4 : ROUTER_LINKS_MAX;
}

/* Signals must reach the owner's loop, so the thread blocks all of them. Returns an error of libuv. */
static int start_thread(struct router_service *service) {
    sigset_t all, before;
    int result = uv_async_init(&service->loop, &service->wake_thread, on_thread_woken);
    if (result < 0)
        return result;
    uv_timer_init(&service->loop, &service->tick);
    uv_timer_init(&service->loop, &service->census_timer);
    service->wake_thread.data = service->tick.data = service->census_timer.data = service;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    result = -pthread_create(&service->thread, NULL, run_thread, service);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (result < 0) {
        close_thread_handles(service);
        uv_run(&service->loop, UV_RUN_DEFAULT);
    }
    return result;
}

static void on_service_closed(uv_handle_t *handle) {
    struct router_service *service = handle->data;
    free_admission(&service->admission);
    free_admission(&service->new_admission);
    free(service->routes);
    free(service->new_routes);
    free(service->new_census.list);
    pthread_mutex_destroy(&service->mutex);
    free(service);
}

status router_service_open(struct router_service **ret_service, uv_loop_t *loop,
                           const struct router_service_callbacks *callbacks, void *user, struct error *error) {
    struct router_service *service = memory_zeroed(sizeof *service);
    int result = uv_async_init(loop, &service->wake_owner, on_owner_woken);
    if (result < 0) {
        free(service);
        return error_set(error, "%s", uv_strerror(result));
    }
    service->wake_owner.data = service;
    service->callbacks = *callbacks;
    service->user = user;
    service->guests_max = find_guests_max();
    service->notices = (struct notices){.tell = callbacks->notice, .user = user};
    TAILQ_INIT(&service->guests);
    pthread_mutex_init(&service->mutex, NULL);
    result = uv_loop_init(&service->loop);
    if (result == 0 && (result = start_thread(service)) < 0)
        uv_loop_close(&service->loop);
    if (result < 0) {
        uv_close((uv_handle_t *)&service->wake_owner, on_service_closed);
        return error_set(error, "%s", uv_strerror(result));
    }
    *ret_service = service;
    return OK;
}

/* The thread closes `wake_thread` when it finds `ends`, so it is woken before it can take the mutex. */
void router_service_close(struct router_service *service) {
    pthread_mutex_lock(&service->mutex);
    service->ends = true;
    uv_async_send(&service->wake_thread);
    pthread_mutex_unlock(&service->mutex);
    pthread_join(service->thread, NULL);
    uv_loop_close(&service->loop);
    uv_close((uv_handle_t *)&service->wake_owner, on_service_closed);
}
