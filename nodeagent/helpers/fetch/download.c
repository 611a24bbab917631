#include "nodeagent/helpers/fetch/download.h"

#include "lib/base/format.h"
#include "lib/objects/objects.h"

#include <config.h>

#include <curl/curl.h>
#include <curl/mprintf.h>
#include <errno.h>
#include <ifaddrs.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum {
    REDIRECT_COUNT_MAX = 5,
    BYTES_PER_S_MIN = 1024,        /* slower is as good as silent */
    PROGRESS_SIZE_MIN = 64 * 1024, /* that renews the patience */
    PAUSE_MS_FIRST = 100,
    PAUSE_MS_MAX = 3200,
    RECEIVE_BUFFER_SIZE = 512 * 1024,
};
enum {
    HTTP_OK = 200,
    HTTP_PARTIAL_CONTENT = 206,
    HTTP_NOT_FOUND = 404,
    HTTP_RANGE_NOT_SATISFIABLE = 416,
};
#define PROTOCOLS "http,https"

enum outcome {
    OUTCOME_OPEN,
    OUTCOME_WHOLE,
    OUTCOME_AGAIN,
    OUTCOME_FAILED,
    OUTCOME_DENIED,
    OUTCOME_OTHER_SIZE
};

struct download {
    const struct download_order *order;
    CURL *curl;
    uint64_t present;  /* bytes in the file */
    bool avoids_range; /* the server has answered one wrongly */
    char *why;

    /* Of the attempt under way. */
    enum outcome outcome;
    bool is_answered;                      /* the answer's head has been looked at */
    uint64_t position;                     /* in the blob, of the next byte that comes */
    time_t moved_s;                        /* when it began, or a byte of the blob came */
    bool was_turned_away, was_let_through; /* addresses of the connection that is being made */
    time_t retry_after_s;                  /* as the server has asked; 0: it has not */
};

static time_t seconds_now(void)
{
    struct timespec now = {0};

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec;
}

void download_notify(const struct download_order *order, const char *reason)
{
    if (order->notifies) {
        (void)fprintf(stderr, FETCH_WAITING_PREFIX "%s\n", reason);
    }
}

/* The first reason counts. */
static PRINTF_LIKE(3, 4) void attempt_end(struct download *download, enum outcome outcome,
                                          const char *format, ...)
{
    if (download->outcome == OUTCOME_OPEN) {
        download->outcome = outcome;
        FORMAT_ARGUMENTS(download->why, DOWNLOAD_WHY_SIZE, format);
    }
}

static void attempt_end_by_size(struct download *download, bool is_longer)
{
    attempt_end(download, OUTCOME_OTHER_SIZE,
                "the server's file is %s than the %" PRIu64 " bytes of its manifest",
                is_longer ? "longer" : "shorter", download->order->size);
}

/* --- where it connects --- */

/* Of no size where it is of another family. */
static struct ip_address address_of_socket(const struct sockaddr *socket_address)
{
    struct ip_address address = {0};
    const uint8_t *bytes = (const uint8_t *)socket_address;

    if (socket_address && socket_address->sa_family == AF_INET) {
        address.size = IP4_SIZE;
        memcpy(address.bytes, bytes + offsetof(struct sockaddr_in, sin_addr), IP4_SIZE);
    } else if (socket_address && socket_address->sa_family == AF_INET6) {
        address.size = IP6_SIZE;
        memcpy(address.bytes, bytes + offsetof(struct sockaddr_in6, sin6_addr), IP6_SIZE);
    }
    return address;
}

/* True, too, where that cannot be told. */
static bool address_is_own(const struct ip_address *address)
{
    struct ifaddrs *interfaces;
    bool is_own = false;

    if (getifaddrs(&interfaces) != 0) {
        return true;
    }
    for (const struct ifaddrs *at = interfaces; at && !is_own; at = at->ifa_next) {
        const struct ip_address own = address_of_socket(at->ifa_addr);

        is_own = view_equal(ip_address_view(&own), ip_address_view(address));
    }
    freeifaddrs(interfaces);
    return is_own;
}

bool download_may_connect(const struct reach *reach, const struct sockaddr *socket_address)
{
    const struct ip_address address = address_of_socket(socket_address);

    return reach_allows(reach, &address, address_is_own(&address));
}

/* Every connection begins here, whatever name or redirection has led to its address. */
static curl_socket_t on_socket(void *argument, UNUSED curlsocktype purpose,
                               struct curl_sockaddr *peer)
{
    struct download *download = argument;

    if (!download_may_connect(&download->order->reach, &peer->addr)) {
        download->was_turned_away = true;
        return CURL_SOCKET_BAD;
    }
    download->was_let_through = true;
    return socket(peer->family, peer->socktype, peer->protocol);
}

/* A redirection may follow, whose server is judged by its own addresses. */
static int on_connected(void *argument, UNUSED char *peer_address, UNUSED char *own_address,
                        UNUSED int peer_port, UNUSED int own_port)
{
    struct download *download = argument;

    download->was_turned_away = download->was_let_through = false;
    return CURL_PREREQFUNC_OK;
}

/* --- what comes --- */

static bool range_is_as_asked(const struct download *download)
{
    struct curl_header *header;
    char expected[32];

    (void)snprintf(expected, sizeof expected, "bytes %" PRIu64 "-", download->present);
    return curl_easy_header(download->curl, "Content-Range", 0, CURLH_HEADER, -1, &header) ==
               CURLHE_OK &&
           view_begins_with(view_string(header->value), expected);
}

/* Ceph's RGW does not find a tenant's bucket without a login. */
static bool may_hide_file(const struct download *download, long code)
{
    struct curl_header *header;

    return code == HTTP_NOT_FOUND && curl_easy_header(download->curl, "x-amz-request-id", 0,
                                                      CURLH_HEADER, -1, &header) == CURLHE_OK;
}

static void answer_examine(struct download *download)
{
    const bool asked_range = download->present > 0 && !download->avoids_range;
    curl_off_t length = -1;
    long code = 0;

    download->is_answered = true;
    (void)curl_easy_getinfo(download->curl, CURLINFO_RESPONSE_CODE, &code);
    (void)curl_easy_getinfo(download->curl, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &length);
    if (code == HTTP_OK) {
        const bool is_longer = (uint64_t)length > download->order->size;

        if (length >= 0 && (uint64_t)length != download->order->size &&
            (is_longer || !download->order->may_be_shorter)) {
            attempt_end_by_size(download, is_longer);
        }
    } else if (asked_range && code == HTTP_PARTIAL_CONTENT && range_is_as_asked(download)) {
        download->position = download->present;
    } else if (asked_range &&
               (code == HTTP_PARTIAL_CONTENT || code == HTTP_RANGE_NOT_SATISFIABLE)) {
        download->avoids_range = true;
        attempt_end(download, OUTCOME_AGAIN, "the server does not send the rest");
    } else {
        const enum objects_failure failure =
            may_hide_file(download, code) ? OBJECTS_DENIED : objects_failure_of(code);
        const bool may_pass = failure == OBJECTS_UNAVAILABLE;
        curl_off_t retry_after_s = 0;

        (void)curl_easy_getinfo(download->curl, CURLINFO_RETRY_AFTER, &retry_after_s);
        if (may_pass && retry_after_s > 0) {
            download->retry_after_s = retry_after_s;
            attempt_end(download, OUTCOME_AGAIN,
                        "the server answers with HTTP status %ld, and asks to wait %jd s", code,
                        (intmax_t)retry_after_s);
        }
        attempt_end(download,
                    may_pass                    ? OUTCOME_AGAIN
                    : failure == OBJECTS_DENIED ? OUTCOME_DENIED
                                                : OUTCOME_FAILED,
                    "the server answers with HTTP status %ld", code);
    }
    if (download->outcome == OUTCOME_OPEN) {
        download_notify(download->order, "");
    }
}

/* Of a server that begins anew, what is there already is passed over. */
static size_t on_body(char *data, UNUSED size_t one, size_t size, void *argument)
{
    struct download *download = argument;

    if (!download->is_answered) {
        answer_examine(download);
    }
    if (size > download->order->size - download->position) {
        attempt_end_by_size(download, true);
    }
    download->position += size;
    download->moved_s = seconds_now();
    while (download->outcome == OUTCOME_OPEN && download->present < download->position) {
        const size_t lacking = (size_t)(download->position - download->present);
        const ssize_t written = write(download->order->fd, data + size - lacking, lacking);

        if (written > 0) {
            download->present += (uint64_t)written;
        } else {
            attempt_end(download, OUTCOME_FAILED, "the node cannot store it: %s", strerror(errno));
        }
    }
    return download->outcome == OUTCOME_OPEN ? size : CURL_WRITEFUNC_ERROR;
}

/* A server can keep sending what is not the blob, such as the body of a redirection. */
static int on_progress(void *argument, UNUSED curl_off_t to_receive, UNUSED curl_off_t received,
                       UNUSED curl_off_t to_send, UNUSED curl_off_t sent)
{
    struct download *download = argument;

    if (seconds_now() - download->moved_s > (time_t)download->order->patience_s) {
        attempt_end(download, OUTCOME_AGAIN, "the server has sent nothing of the file for %u s",
                    download->order->patience_s);
        return 1;
    }
    return 0;
}

/* --- attempts --- */

static bool error_may_pass(CURLcode error)
{
    static const CURLcode passing[] = {
        CURLE_COULDNT_RESOLVE_HOST, CURLE_COULDNT_CONNECT, CURLE_OPERATION_TIMEDOUT,
        CURLE_SSL_CONNECT_ERROR,    CURLE_GOT_NOTHING,     CURLE_SEND_ERROR,
        CURLE_RECV_ERROR,           CURLE_PARTIAL_FILE,
    };

    for (size_t i = 0; i < ARRAY_SIZE(passing); i++) {
        if (error == passing[i]) {
            return true;
        }
    }
    return false;
}

static void attempt_fail(struct download *download, CURLcode error)
{
    if (error == CURLE_COULDNT_CONNECT && download->was_turned_away && download->was_let_through) {
        /* The server may be restarting at the address that is allowed. */
        attempt_end(download, OUTCOME_AGAIN,
                    "the server does not answer at the addresses that image-networks allows");
    } else if (error == CURLE_COULDNT_CONNECT && download->was_turned_away) {
        attempt_end(download, OUTCOME_FAILED,
                    "the server has an address that this node may not fetch from; its operator "
                    "can allow it with image-networks");
    } else if (error == CURLE_PEER_FAILED_VERIFICATION) {
        attempt_end(download, OUTCOME_FAILED,
                    "this node does not trust the server's certificate for that name; its "
                    "operator can name a CA with image-ca");
    } else {
        attempt_end(download, error_may_pass(error) ? OUTCOME_AGAIN : OUTCOME_FAILED, "%s",
                    curl_easy_strerror(error));
    }
}

static void attempt_run(struct download *download)
{
    const bool asks_range = download->present > 0 && !download->avoids_range;
    char range[32];
    CURLcode error;

    download->outcome = OUTCOME_OPEN;
    download->is_answered = download->was_turned_away = download->was_let_through = false;
    download->retry_after_s = 0;
    download->position = 0;
    download->moved_s = seconds_now();
    (void)snprintf(range, sizeof range, "%" PRIu64 "-", download->present);
    error = curl_easy_setopt(download->curl, CURLOPT_RANGE, asks_range ? range : NULL);
    if (error == CURLE_OK) {
        error = curl_easy_perform(download->curl);
    }
    if (error == CURLE_OK && !download->is_answered) {
        answer_examine(download);
    }
    if (download->outcome == OUTCOME_OPEN &&
        (download->present == download->order->size ||
         (download->order->may_be_shorter && error == CURLE_OK))) {
        download->outcome = OUTCOME_WHOLE;
    } else if (error != CURLE_OK) {
        attempt_fail(download, error);
    } else {
        /* Where no length was told, a connection that breaks looks like the file's end. */
        attempt_end(download, OUTCOME_AGAIN,
                    "the server's answer ends after %" PRIu64 " of %" PRIu64 " bytes",
                    download->position, download->order->size);
    }
}

static void attempts_run(struct download *download)
{
    uint64_t mark = download->present;
    time_t marked_s = seconds_now();
    unsigned pause_ms = PAUSE_MS_FIRST;

    for (;;) {
        attempt_run(download);
        if (download->present - mark >= PROGRESS_SIZE_MIN) {
            mark = download->present;
            marked_s = seconds_now();
            pause_ms = PAUSE_MS_FIRST;
        }
        if (download->outcome != OUTCOME_AGAIN ||
            download->retry_after_s >
                (time_t)download->order->patience_s - (seconds_now() - marked_s)) {
            return;
        }
        download_notify(download->order, download->why);
        (void)sleep((unsigned)download->retry_after_s);
        (void)usleep(pause_ms * 1000);
        pause_ms = pause_ms < PAUSE_MS_MAX ? 2 * pause_ms : pause_ms;
    }
}

/* --- the handle --- */

static bool url_make(const struct download_order *order, CURLU *url)
{
    char *folder = NULL, *path = NULL;
    bool is_good = curl_url_set(url, CURLUPART_URL, order->location, 0) == CURLUE_OK &&
                   curl_url_get(url, CURLUPART_PATH, &folder, 0) == CURLUE_OK;

    if (is_good) {
        path = curl_maprintf("%s%s%s", folder, folder[strlen(folder) - 1] == '/' ? "" : "/",
                             order->name);
        is_good = path && curl_url_set(url, CURLUPART_PATH, path, 0) == CURLUE_OK;
    }
    curl_free(folder);
    curl_free(path);
    return is_good;
}

static bool options_set(struct download *download, CURLU *url)
{
    const struct download_order *order = download->order;
    /* Half, so that a connection which has fallen silent is followed by another. */
    const long silence_s = (order->patience_s + 1) / 2;
    CURL *curl = download->curl;

    return !curl_easy_setopt(curl, CURLOPT_CURLU, url) &&
           !curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, PROTOCOLS) &&
           !curl_easy_setopt(curl, CURLOPT_REDIR_PROTOCOLS_STR, PROTOCOLS) &&
           !curl_easy_setopt(curl, CURLOPT_FOLLOWLOCATION, 1L) &&
           !curl_easy_setopt(curl, CURLOPT_MAXREDIRS, (long)REDIRECT_COUNT_MAX) &&
           /* A proxy would choose the address in our place. */
           !curl_easy_setopt(curl, CURLOPT_PROXY, "") &&
           !curl_easy_setopt(curl, CURLOPT_OPENSOCKETFUNCTION, on_socket) &&
           !curl_easy_setopt(curl, CURLOPT_OPENSOCKETDATA, download) &&
           !curl_easy_setopt(curl, CURLOPT_PREREQFUNCTION, on_connected) &&
           !curl_easy_setopt(curl, CURLOPT_PREREQDATA, download) &&
           /* One file gains nothing by HTTP/2, and its parser stays out of reach. */
           !curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) &&
           !curl_easy_setopt(curl, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2) &&
           (!order->ca_path || (!curl_easy_setopt(curl, CURLOPT_CAINFO, order->ca_path) &&
                                !curl_easy_setopt(curl, CURLOPT_CAPATH, NULL))) &&
           !curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, silence_s) &&
           !curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, silence_s) &&
           !curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, (long)BYTES_PER_S_MIN) &&
           !curl_easy_setopt(curl, CURLOPT_BUFFERSIZE, (long)RECEIVE_BUFFER_SIZE) &&
           !curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L) &&
           !curl_easy_setopt(curl, CURLOPT_USERAGENT, FETCH_PROGRAM "/" PACKAGE_VERSION) &&
           !curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L) &&
           !curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_progress) &&
           !curl_easy_setopt(curl, CURLOPT_XFERINFODATA, download) &&
           !curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_body) &&
           !curl_easy_setopt(curl, CURLOPT_WRITEDATA, download);
}

enum fetch_exit download_run(const struct download_order *order, char ret_why[DOWNLOAD_WHY_SIZE])
{
    struct download download = {
        .order = order, .curl = curl_easy_init(), .present = order->present, .why = ret_why};
    CURLU *url = curl_url();

    ret_why[0] = '\0';
    if (!url || !url_make(order, url)) {
        attempt_end(&download, OUTCOME_FAILED, "the location is no URL");
    } else if (!download.curl || !options_set(&download, url)) {
        attempt_end(&download, OUTCOME_FAILED, "this node's libcurl lacks what is needed");
    } else {
        attempts_run(&download);
    }
    curl_easy_cleanup(download.curl);
    curl_url_cleanup(url);
    return download.outcome == OUTCOME_WHOLE        ? FETCH_WHOLE
           : download.outcome == OUTCOME_OTHER_SIZE ? FETCH_OTHER_SIZE
           : download.outcome == OUTCOME_AGAIN      ? FETCH_UNAVAILABLE
           : download.outcome == OUTCOME_DENIED     ? FETCH_DENIED
                                                    : FETCH_FAILED;
}
