#include "lib/objects/exchange.h"

#include "lib/objects/xml.h"

#include <config.h>

#include <curl/curl.h>
#include <curl/mprintf.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum {
    BODY_SIZE_MAX = 16 << 20, /* of a listing */
    BUFFER_SIZE = 512 * 1024,
    BYTES_PER_S_MIN = 1024,        /* slower is as good as silent */
    PROGRESS_SIZE_MIN = 64 * 1024, /* that renews the patience */
    BARE_ATTEMPTS_MAX = 3,         /* with a server that has never answered */
    PAUSE_MS_FIRST = 100,
    PAUSE_MS_MAX = 3200,
};
enum {
    CODE_PARTIAL = 206,
    CODE_REDIRECTION = 300,
    CODE_BAD_REQUEST = 400,
    CODE_UNAUTHORIZED = 401,
    CODE_TIMEOUT = 408,
    CODE_TOO_LARGE = 413,
    CODE_TOO_MANY = 429,
    CODE_SERVER_ERROR = 500,
    CODE_NOT_IMPLEMENTED = 501,
    CODE_FULL = 507,
};

/* An exchange across its attempts. */
struct http_transfer {
    struct objects *objects;
    struct http_exchange *exchange;
    uint64_t furthest;   /* bytes of the object that an attempt has sent, or that the sink has */
    enum status failure; /* of a callback; it ends all attempts */
    bool avoids_range;   /* the server has answered one wrongly */

    /* Of the attempt under way. */
    uint64_t position;
    bool is_answered, was_turned_away;
};

static time_t seconds_now(void)
{
    struct timespec now = {0};

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec;
}

static bool is_success(long code)
{
    return code >= EXCHANGE_OK && code < CODE_REDIRECTION;
}

void exchange_free(struct http_exchange *exchange)
{
    writer_free(&exchange->body);
}

/* --- callbacks --- */

static const char *header_of(const struct http_transfer *transfer, const char *name)
{
    struct curl_header *header;

    return curl_easy_header(transfer->objects->curl, name, 0, CURLH_HEADER, -1, &header) ==
                   CURLHE_OK
               ? header->value
               : "";
}

static void answer_note(struct http_transfer *transfer)
{
    struct http_exchange *exchange = transfer->exchange;
    curl_off_t length = -1;

    (void)curl_easy_getinfo(transfer->objects->curl, CURLINFO_RESPONSE_CODE, &exchange->code);
    (void)curl_easy_getinfo(transfer->objects->curl, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &length);
    exchange->length = length < 0 ? UINT64_MAX : (uint64_t)length;
    (void)snprintf(exchange->etag, sizeof exchange->etag, "%s", header_of(transfer, "ETag"));
    transfer->objects->has_answered |= exchange->code >= EXCHANGE_OK;
}

/* False: the answer is not the range that was asked for. */
static bool download_begin(struct http_transfer *transfer)
{
    char expected[32];

    if (transfer->exchange->code != CODE_PARTIAL) {
        return true;
    }
    (void)snprintf(expected, sizeof expected, "bytes %" PRIu64 "-", transfer->furthest);
    transfer->position = transfer->furthest;
    if (!view_begins_with(view_string(header_of(transfer, "Content-Range")), expected)) {
        transfer->avoids_range = true;
        return false;
    }
    return true;
}

/* If the server begins again, what the sink has already is skipped. */
static enum status download_take(struct http_transfer *transfer, struct view data)
{
    const struct object_sink *sink = transfer->exchange->sink;
    size_t fresh;

    if (data.size > sink->size_max - transfer->position) {
        return STATUS_TOO_LARGE;
    }
    transfer->position += data.size;
    if (transfer->position <= transfer->furthest) {
        return STATUS_OK;
    }
    fresh = (size_t)(transfer->position - transfer->furthest);
    transfer->furthest = transfer->position;
    return sink->write(sink->argument, (struct view){data.data + data.size - fresh, fresh});
}

/* NOLINTNEXTLINE(readability-non-const-parameter): libcurl fixes the type. */
static size_t on_body(char *data, UNUSED size_t one, size_t size, void *argument)
{
    struct http_transfer *transfer = argument;
    struct http_exchange *exchange = transfer->exchange;
    const struct view piece = {(const uint8_t *)data, size};

    if (!transfer->is_answered) {
        transfer->is_answered = true;
        answer_note(transfer);
        if (exchange->sink && !download_begin(transfer)) {
            return CURL_WRITEFUNC_ERROR;
        }
    }
    if (exchange->sink && is_success(exchange->code)) {
        transfer->failure = download_take(transfer, piece);
    } else {
        writer_view(&exchange->body, piece);
        transfer->failure = exchange->body.status;
    }
    return transfer->failure == STATUS_OK ? size : CURL_WRITEFUNC_ERROR;
}

static size_t on_read(char *data, size_t one, size_t count, void *argument)
{
    struct http_transfer *transfer = argument;
    const struct http_exchange *exchange = transfer->exchange;
    const uint64_t left = exchange->size - transfer->position;
    const size_t size = left < one * count ? (size_t)left : one * count;

    transfer->failure = exchange->source->read(
        exchange->source->argument, exchange->offset + transfer->position, (uint8_t *)data, size);
    transfer->position += size;
    if (transfer->position > transfer->furthest) {
        transfer->furthest = transfer->position;
    }
    return transfer->failure == STATUS_OK ? size : CURL_READFUNC_ABORT;
}

/* libcurl sends a request again by itself if a connection that it kept turns out to be closed. */
static int on_seek(void *argument, curl_off_t offset, int origin)
{
    struct http_transfer *transfer = argument;

    transfer->position = 0;
    return offset == 0 && origin == SEEK_SET ? CURL_SEEKFUNC_OK : CURL_SEEKFUNC_FAIL;
}

static bool progress_tell(struct http_transfer *transfer)
{
    const struct objects_config *config = &transfer->objects->config;
    const struct http_exchange *exchange = transfer->exchange;
    uint64_t total = exchange->sink ? exchange->sink->size_max : 0;

    if (exchange->source && strcmp(exchange->method, "PUT") == 0) {
        total = exchange->source->size;
    }
    if (config->on_progress &&
        !config->on_progress(config->argument, total ? exchange->offset + transfer->position : 0,
                             total)) {
        transfer->failure = STATUS_CLOSED;
    }
    return transfer->failure == STATUS_OK;
}

static int on_progress(void *argument, UNUSED curl_off_t to_receive, UNUSED curl_off_t received,
                       UNUSED curl_off_t to_send, UNUSED curl_off_t sent)
{
    return progress_tell(argument) ? 0 : 1;
}

static curl_socket_t on_socket(void *argument, UNUSED curlsocktype purpose,
                               struct curl_sockaddr *peer)
{
    struct http_transfer *transfer = argument;
    const struct objects_config *config = &transfer->objects->config;

    if (config->may_connect && !config->may_connect(config->argument, &peer->addr)) {
        transfer->was_turned_away = true;
        return CURL_SOCKET_BAD;
    }
    return socket(peer->family, peer->socktype | SOCK_CLOEXEC, peer->protocol);
}

/* --- the request --- */

static bool connection_options_set(struct http_transfer *transfer)
{
    const struct objects_config *config = &transfer->objects->config;
    /* NOLINTNEXTLINE(performance-no-int-to-ptr): libcurl only copies it, but has no const. */
    struct curl_blob ca = {(void *)(uintptr_t)config->ca.data, config->ca.size, CURL_BLOB_COPY};
    /* Half, so that a connection which has fallen silent is followed by another. */
    const long silence_s = (config->patience_s + 1) / 2;
    CURL *curl = transfer->objects->curl;

    return !curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https") &&
           /* A proxy would choose the address in our place. */
           (!config->may_connect || !curl_easy_setopt(curl, CURLOPT_PROXY, "")) &&
           !curl_easy_setopt(curl, CURLOPT_OPENSOCKETFUNCTION, on_socket) &&
           !curl_easy_setopt(curl, CURLOPT_OPENSOCKETDATA, transfer) &&
           !curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) &&
           !curl_easy_setopt(curl, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2) &&
           (ca.len == 0 || !curl_easy_setopt(curl, CURLOPT_CAINFO_BLOB, &ca)) &&
           (!config->ca_path || !curl_easy_setopt(curl, CURLOPT_CAINFO, config->ca_path)) &&
           ((ca.len == 0 && !config->ca_path) || !curl_easy_setopt(curl, CURLOPT_CAPATH, NULL)) &&
           !curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, silence_s) &&
           !curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, silence_s) &&
           !curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, (long)BYTES_PER_S_MIN) &&
           !curl_easy_setopt(curl, CURLOPT_BUFFERSIZE, (long)BUFFER_SIZE) &&
           !curl_easy_setopt(curl, CURLOPT_UPLOAD_BUFFERSIZE, (long)BUFFER_SIZE) &&
           !curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L) &&
           !curl_easy_setopt(curl, CURLOPT_USERAGENT, "tccp/" PACKAGE_VERSION) &&
           !curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L) &&
           !curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_progress) &&
           !curl_easy_setopt(curl, CURLOPT_XFERINFODATA, transfer) &&
           !curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_body) &&
           !curl_easy_setopt(curl, CURLOPT_WRITEDATA, transfer);
}

static bool body_options_set(struct http_transfer *transfer)
{
    CURL *curl = transfer->objects->curl;

    return !curl_easy_setopt(curl, CURLOPT_UPLOAD, 1L) &&
           !curl_easy_setopt(curl, CURLOPT_INFILESIZE_LARGE,
                             (curl_off_t)transfer->exchange->size) &&
           !curl_easy_setopt(curl, CURLOPT_READFUNCTION, on_read) &&
           !curl_easy_setopt(curl, CURLOPT_READDATA, transfer) &&
           !curl_easy_setopt(curl, CURLOPT_SEEKFUNCTION, on_seek) &&
           !curl_easy_setopt(curl, CURLOPT_SEEKDATA, transfer);
}

static bool header_add(struct curl_slist **headers, const char *header)
{
    struct curl_slist *longer = curl_slist_append(*headers, header);

    *headers = longer ?: *headers;
    return longer != NULL;
}

/* S3's signature leaves out the body: TLS protects it on its way, and its reader verifies it. */
static bool login_options_set(const struct objects *objects, struct curl_slist **headers)
{
    const struct image_store *store = objects->config.store;
    char provider[sizeof "aws:amz::s3" + IMAGE_STORE_REGION_LENGTH_MAX];

    (void)snprintf(provider, sizeof provider, "aws:amz:%s:s3", store->region);
    return !curl_easy_setopt(objects->curl, CURLOPT_USERPWD, store->login) &&
           (!*store->region || (!curl_easy_setopt(objects->curl, CURLOPT_AWS_SIGV4, provider) &&
                                header_add(headers, "x-amz-content-sha256: UNSIGNED-PAYLOAD")));
}

static bool options_set(struct http_transfer *transfer, struct curl_slist **headers)
{
    const struct http_exchange *exchange = transfer->exchange;
    const struct image_store *store = transfer->objects->config.store;
    char *url = curl_maprintf("%s/%s%s%s", store->url, exchange->path, exchange->query ? "?" : "",
                              exchange->query ?: "");
    CURL *curl = transfer->objects->curl;
    bool is_set;

    curl_easy_reset(curl);
    is_set = url && !curl_easy_setopt(curl, CURLOPT_URL, url);
    curl_free(url);
    return is_set && connection_options_set(transfer) &&
           !curl_easy_setopt(curl, CURLOPT_NOBODY, (long)(strcmp(exchange->method, "HEAD") == 0)) &&
           (!exchange->source || body_options_set(transfer)) &&
           !curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, exchange->method) &&
           (exchange->is_anonymous || !*store->login ||
            login_options_set(transfer->objects, headers)) &&
           (!exchange->header || header_add(headers, exchange->header)) &&
           !curl_easy_setopt(curl, CURLOPT_HTTPHEADER, *headers);
}

/* --- attempts --- */

static CURLcode attempt_run(struct http_transfer *transfer)
{
    struct http_exchange *exchange = transfer->exchange;
    const bool asks_range = exchange->sink && transfer->furthest > 0 && !transfer->avoids_range;
    CURL *curl = transfer->objects->curl;
    char range[32];
    CURLcode error;

    transfer->position = 0;
    transfer->is_answered = transfer->was_turned_away = false;
    writer_free(&exchange->body);
    exchange->body = writer_new(BODY_SIZE_MAX);
    (void)snprintf(range, sizeof range, "%" PRIu64 "-", transfer->furthest);
    error = curl_easy_setopt(curl, CURLOPT_RANGE, asks_range ? range : NULL);
    if (error == CURLE_OK) {
        error = curl_easy_perform(curl);
    }
    answer_note(transfer);
    /* A server that refuses an upload may close the connection while it is being sent. */
    return exchange->code >= CODE_BAD_REQUEST ? CURLE_OK : error;
}

static bool may_pass(CURLcode error, long code)
{
    static const CURLcode passing[] = {
        CURLE_COULDNT_RESOLVE_HOST, CURLE_COULDNT_CONNECT, CURLE_OPERATION_TIMEDOUT,
        CURLE_SSL_CONNECT_ERROR,    CURLE_GOT_NOTHING,     CURLE_SEND_ERROR,
        CURLE_RECV_ERROR,           CURLE_PARTIAL_FILE,    CURLE_WRITE_ERROR,
    };

    for (size_t i = 0; i < ARRAY_SIZE(passing); i++) {
        if (error == passing[i]) {
            return true;
        }
    }
    return error == CURLE_OK &&
           (code == CODE_TIMEOUT || code == CODE_TOO_MANY ||
            (code >= CODE_SERVER_ERROR && code != CODE_NOT_IMPLEMENTED && code != CODE_FULL));
}

static bool pause_for(struct http_transfer *transfer, uint64_t pause_ms)
{
    for (uint64_t paused_ms = 0; paused_ms < pause_ms; paused_ms += PAUSE_MS_FIRST) {
        if (!progress_tell(transfer)) {
            return false;
        }
        (void)usleep(PAUSE_MS_FIRST * 1000);
    }
    return true;
}

static void retry_announce(const struct http_transfer *transfer, CURLcode error)
{
    const struct objects_config *config = &transfer->objects->config;
    char reason[64];

    (void)snprintf(reason, sizeof reason, "HTTP status %ld", transfer->exchange->code);
    if (config->on_retry) {
        config->on_retry(config->argument, error == CURLE_OK ? reason : curl_easy_strerror(error));
    }
}

static bool is_worth_waiting(const struct http_transfer *transfer)
{
    return transfer->objects->has_answered ||
           (transfer->objects->config.awaits_first_answer && !transfer->was_turned_away);
}

static CURLcode attempts_run(struct http_transfer *transfer)
{
    const struct objects *objects = transfer->objects;
    uint64_t mark = 0, pause_ms = PAUSE_MS_FIRST;
    time_t marked_s = seconds_now();

    for (unsigned attempts = 1;; attempts++) {
        const CURLcode error = attempt_run(transfer);
        curl_off_t wait_s = 0;

        if (transfer->furthest - mark >= PROGRESS_SIZE_MIN) {
            mark = transfer->furthest;
            marked_s = seconds_now();
            pause_ms = PAUSE_MS_FIRST;
        }
        (void)curl_easy_getinfo(objects->curl, CURLINFO_RETRY_AFTER, &wait_s);
        wait_s = wait_s > 0 ? wait_s : 0;
        if (transfer->failure != STATUS_OK || !may_pass(error, transfer->exchange->code) ||
            wait_s > objects->config.patience_s - (seconds_now() - marked_s) ||
            (!is_worth_waiting(transfer) && attempts >= BARE_ATTEMPTS_MAX)) {
            return error;
        }
        if (pause_ms == PAUSE_MS_FIRST) {
            retry_announce(transfer, error);
        }
        if (!pause_for(transfer, pause_ms + (uint64_t)wait_s * 1000)) {
            return error;
        }
        pause_ms = pause_ms < PAUSE_MS_MAX ? 2 * pause_ms : pause_ms;
    }
}

enum status exchange_run(struct objects *objects, struct http_exchange *exchange,
                         struct refusal *ret_refusal)
{
    struct http_transfer transfer = {.objects = objects, .exchange = exchange};
    struct curl_slist *headers = NULL;
    const CURLcode error =
        options_set(&transfer, &headers) ? attempts_run(&transfer) : CURLE_NOT_BUILT_IN;

    /* The handle must keep no pointer to what ends here. */
    curl_easy_reset(objects->curl);
    curl_slist_free_all(headers);
    if (exchange->body.status == STATUS_TOO_LARGE) {
        return refuse(ret_refusal, REFUSAL_IMAGE_STORE, "its answer to %s is too long",
                      exchange->method);
    }
    TRY(transfer.failure);
    if (error == CURLE_COULDNT_CONNECT && transfer.was_turned_away) {
        return refuse(ret_refusal, REFUSAL_IMAGE_STORE,
                      "no address of it that image-networks allows can be reached");
    }
    if (error != CURLE_OK) {
        return refuse(ret_refusal, REFUSAL_IMAGE_STORE, "%s", curl_easy_strerror(error));
    }
    /* The patience is used up. A caller that ignores this answer would wait as long again. */
    return may_pass(error, exchange->code) ? exchange_check(exchange, ret_refusal) : STATUS_OK;
}

/* --- the answer --- */

static const char *meaning_of(const struct http_exchange *exchange)
{
    if (exchange->code == CODE_UNAUTHORIZED || exchange->code == EXCHANGE_FORBIDDEN) {
        return exchange->is_anonymous ? ": it has to allow downloads without a login"
                                      : ": it does not accept the login for that";
    }
    if (exchange->code == CODE_TOO_LARGE) {
        return ": it limits the size of uploads";
    }
    if (exchange->code == CODE_FULL) {
        return ": it is full";
    }
    return exchange->code >= CODE_REDIRECTION && exchange->code < CODE_BAD_REQUEST
               ? ": redirections are not followed"
               : "";
}

enum status exchange_check(const struct http_exchange *exchange, struct refusal *ret_refusal)
{
    static const char alphanumeric[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
    /* S3 reports the failure of a long POST after it has sent the status 200. */
    const bool has_error = xml_has(exchange_body(exchange), "Error");
    char name[48];

    if (is_success(exchange->code) && !has_error) {
        return STATUS_OK;
    }
    if (!has_error || !xml_text(exchange_body(exchange), "Code", sizeof name, name) ||
        name[strspn(name, alphanumeric)]) {
        name[0] = '\0';
    }
    return refuse(ret_refusal, REFUSAL_IMAGE_STORE, "it answers %s with HTTP status %ld%s%s%s",
                  exchange->method, exchange->code, *name ? " " : "", name, meaning_of(exchange));
}

enum status exchange_demand(struct objects *objects, struct http_exchange *exchange,
                            struct refusal *ret_refusal)
{
    TRY(exchange_run(objects, exchange, ret_refusal));
    return exchange_check(exchange, ret_refusal);
}

enum status exchange_delete(struct objects *objects, const char *path, const char *query,
                            struct refusal *ret_refusal)
{
    OWN(http_exchange)
    struct http_exchange exchange = {.method = "DELETE", .path = path, .query = query};

    TRY(exchange_run(objects, &exchange, ret_refusal));
    return exchange.code == EXCHANGE_NOT_FOUND ? STATUS_OK : exchange_check(&exchange, ret_refusal);
}
