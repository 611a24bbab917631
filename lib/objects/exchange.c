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
    MESSAGE_SIZE = 1024,      /* of an S3 error; a refusal shows its beginning */
    BUFFER_SIZE = 512 * 1024,
    BYTES_PER_S_MIN = 1024,        /* slower is as good as silent */
    PROGRESS_SIZE_MIN = 64 * 1024, /* that renews the patience */
    /* A server may take this many times the patience to store an upload that it has received. */
    STORING_PATIENCE_FACTOR = 10,
    PAUSE_MS_FIRST = 100,
    PAUSE_MS_MAX = 3200,
};
enum {
    CODE_PARTIAL = 206,
    CODE_REDIRECTION = 300,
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
    uint64_t window_size; /* bytes that had been sent and received at window_s */
    time_t window_s;
    curl_off_t retry_after_s;
    bool is_sent; /* The whole body of the request has left. */
    bool is_answered, was_turned_away, was_let_through;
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

/* S3's name for an error, or "". It may come with the status 200, at the end of a long POST. */
struct error_name {
    char text[48];
};

static struct error_name error_name_of(const struct http_exchange *exchange)
{
    static const char alphanumeric[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
    struct error_name name;

    if (!xml_has(exchange_body(exchange), "Error") ||
        !xml_text(exchange_body(exchange), "Code", sizeof name.text, name.text) ||
        name.text[strspn(name.text, alphanumeric)]) {
        name.text[0] = '\0';
    }
    return name;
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
    const char *version = header_of(transfer, "x-amz-version-id");
    curl_off_t length = -1;

    transfer->objects->is_versioned |= *version && strcmp(version, "null") != 0;
    (void)curl_easy_getinfo(transfer->objects->curl, CURLINFO_RESPONSE_CODE, &exchange->code);
    (void)curl_easy_getinfo(transfer->objects->curl, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &length);
    exchange->length = length < 0 ? UINT64_MAX : (uint64_t)length;
    (void)snprintf(exchange->etag, sizeof exchange->etag, "%s", header_of(transfer, "ETag"));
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

    /* The server may have stored all of it, which attempt_settle() finds out. */
    if (transfer->is_sent) {
        return CURL_SEEKFUNC_FAIL;
    }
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

/* Half of the patience, so that a connection which has fallen silent is followed by another. */
static long silence_max_s(const struct objects_config *config)
{
    return (config->patience_s + 1) / 2;
}

/* libcurl's own limit on the speed cannot tell a stalled transfer from a server that is storing. */
static int on_progress(void *argument, UNUSED curl_off_t to_receive, curl_off_t received,
                       UNUSED curl_off_t to_send, curl_off_t sent)
{
    struct http_transfer *transfer = argument;
    const struct objects_config *config = &transfer->objects->config;
    const uint64_t size = (uint64_t)(received + sent);
    const time_t now_s = seconds_now();

    transfer->is_sent = sent > 0 && (uint64_t)sent == transfer->exchange->size;
    if (size >= transfer->window_size + (uint64_t)silence_max_s(config) * BYTES_PER_S_MIN) {
        transfer->window_size = size;
        transfer->window_s = now_s;
    }
    return !progress_tell(transfer) ||
           now_s - transfer->window_s > (transfer->is_sent
                                             ? (long)config->patience_s * STORING_PATIENCE_FACTOR
                                             : silence_max_s(config));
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
    transfer->was_let_through = true;
    return socket(peer->family, peer->socktype | SOCK_CLOEXEC, peer->protocol);
}

/* --- the request --- */

static bool connection_options_set(struct http_transfer *transfer)
{
    const struct objects_config *config = &transfer->objects->config;
    /* NOLINTNEXTLINE(performance-no-int-to-ptr): libcurl only copies it, but has no const. */
    struct curl_blob ca = {(void *)(uintptr_t)config->ca.data, config->ca.size, CURL_BLOB_COPY};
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
           !curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, silence_max_s(config)) &&
           !curl_easy_setopt(curl, CURLOPT_TCP_KEEPALIVE, 1L) &&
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
    char token[sizeof "x-amz-security-token: " + IMAGE_STORE_TOKEN_LENGTH_MAX];

    (void)snprintf(token, sizeof token, "x-amz-security-token: %s", store->token);
    (void)snprintf(provider, sizeof provider, "aws:amz:%s:s3", store->region);
    return !curl_easy_setopt(objects->curl, CURLOPT_USERPWD, store->login) &&
           (!*store->token || header_add(headers, token)) &&
           (!*store->region || (!curl_easy_setopt(objects->curl, CURLOPT_AWS_SIGV4, provider) &&
                                header_add(headers, "x-amz-content-sha256: UNSIGNED-PAYLOAD")));
}

/* S3 signs a colon in a path, as in RGW's TENANT:BUCKET, in its encoded form. libcurl signs the
 * path as it is. */
static bool url_set(const struct objects *objects, const struct http_exchange *exchange)
{
    const struct image_store *store = objects->config.store;
    const char *path = strchrnul(strstr(store->url, "//") + 2, '/');
    const char *end = store->url + (exchange->url_length ?: strlen(store->url));
    char base[3 * sizeof store->url], *at = base, *url;
    bool is_set;

    for (const char *from = store->url; from < end; from++) {
        const bool is_encoded = *from == ':' && from > path && *store->region;

        at += snprintf(at, sizeof "%00", is_encoded ? "%%%02X" : "%c", *from);
    }
    url = curl_maprintf("%s/%s%s%s", base, exchange->path, exchange->query ? "?" : "",
                        exchange->query ?: "");
    is_set = url && !curl_easy_setopt(objects->curl, CURLOPT_URL, url);
    curl_free(url);
    return is_set;
}

static bool options_set(struct http_transfer *transfer, struct curl_slist **headers)
{
    const struct http_exchange *exchange = transfer->exchange;
    const struct image_store *store = transfer->objects->config.store;
    CURL *curl = transfer->objects->curl;

    return url_set(transfer->objects, exchange) && connection_options_set(transfer) &&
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
    struct curl_slist *headers = NULL;
    CURLcode error = CURLE_NOT_BUILT_IN;
    char range[32];

    transfer->position = transfer->window_size = 0;
    transfer->window_s = seconds_now();
    transfer->is_sent = transfer->is_answered = false;
    transfer->was_turned_away = transfer->was_let_through = false;
    writer_free(&exchange->body);
    exchange->body = writer_new(BODY_SIZE_MAX);
    (void)snprintf(range, sizeof range, "%" PRIu64 "-", transfer->furthest);
    if (options_set(transfer, &headers) &&
        !curl_easy_setopt(curl, CURLOPT_RANGE, asks_range ? range : NULL)) {
        error = curl_easy_perform(curl);
    }
    answer_note(transfer);
    (void)curl_easy_getinfo(curl, CURLINFO_RETRY_AFTER, &transfer->retry_after_s);
    /* The handle must keep no pointer to what ends here. */
    curl_easy_reset(curl);
    curl_slist_free_all(headers);
    /* A server that refuses an upload may close the connection while it is being sent. */
    if (exchange->code >= EXCHANGE_BAD_REQUEST) {
        return CURLE_OK;
    }
    if (error == CURLE_SEND_FAIL_REWIND) {
        return CURLE_GOT_NOTHING;
    }
    return error == CURLE_ABORTED_BY_CALLBACK ? CURLE_OPERATION_TIMEDOUT : error;
}

bool exchange_finds(struct objects *objects, const char *path, uint64_t size)
{
    OWN(http_exchange) struct http_exchange head = {.method = "HEAD", .path = path};

    return attempt_run(&(struct http_transfer){.objects = objects, .exchange = &head}) ==
               CURLE_OK &&
           head.code == EXCHANGE_OK && head.length == size;
}

enum objects_failure objects_failure_of(long http_status)
{
    if (http_status == CODE_TIMEOUT || http_status == CODE_TOO_MANY ||
        (http_status >= CODE_SERVER_ERROR && http_status != CODE_NOT_IMPLEMENTED &&
         http_status != CODE_FULL)) {
        return OBJECTS_UNAVAILABLE;
    }
    /* S3 answers 400 for a token that has expired. */
    return http_status == EXCHANGE_BAD_REQUEST || http_status == CODE_UNAUTHORIZED ||
                   http_status == EXCHANGE_FORBIDDEN
               ? OBJECTS_DENIED
               : OBJECTS_OTHER;
}

static enum objects_failure failure_of(const struct http_transfer *transfer, CURLcode error)
{
    static const CURLcode passing[] = {
        CURLE_COULDNT_RESOLVE_HOST, CURLE_COULDNT_CONNECT, CURLE_OPERATION_TIMEDOUT,
        CURLE_SSL_CONNECT_ERROR,    CURLE_GOT_NOTHING,     CURLE_SEND_ERROR,
        CURLE_RECV_ERROR,           CURLE_PARTIAL_FILE,    CURLE_WRITE_ERROR,
    };
    static const char *const passing_names[] = {"RequestTimeout",   "InternalError",
                                                "SlowDown",         "ServiceUnavailable",
                                                "OperationAborted", "IncompleteBody"};
    const struct error_name name = error_name_of(transfer->exchange);

    if (transfer->failure != STATUS_OK ||
        (transfer->was_turned_away && !transfer->was_let_through)) {
        return OBJECTS_OTHER;
    }
    for (size_t i = 0; i < ARRAY_SIZE(passing); i++) {
        if (error == passing[i]) {
            return OBJECTS_UNAVAILABLE;
        }
    }
    for (size_t i = 0; i < ARRAY_SIZE(passing_names); i++) {
        if (strcmp(name.text, passing_names[i]) == 0) {
            return OBJECTS_UNAVAILABLE;
        }
    }
    return error == CURLE_OK ? objects_failure_of(transfer->exchange->code) : OBJECTS_OTHER;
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
    const struct error_name name = error_name_of(transfer->exchange);
    char reason[96];

    (void)snprintf(reason, sizeof reason, "HTTP status %ld%s%s", transfer->exchange->code,
                   *name.text ? " " : "", name.text);
    if (config->on_retry) {
        config->on_retry(config->argument, error == CURLE_OK ? reason : curl_easy_strerror(error));
    }
}

/* Also deals with a login that has expired, and with the lost answer to a successful upload. */
static CURLcode attempt_settle(struct http_transfer *transfer)
{
    const struct objects_config *config = &transfer->objects->config;
    struct http_exchange *exchange = transfer->exchange;
    CURLcode error = attempt_run(transfer);

    if (failure_of(transfer, error) == OBJECTS_DENIED && !exchange->is_anonymous &&
        *config->store->token && config->renew_login && config->renew_login(config->argument)) {
        error = attempt_run(transfer);
    }
    if (failure_of(transfer, error) == OBJECTS_UNAVAILABLE && exchange->final_size > 0 &&
        transfer->furthest == exchange->size &&
        exchange_finds(transfer->objects, exchange->path, exchange->final_size)) {
        exchange->code = EXCHANGE_OK;
        exchange->body.size = 0;
        return CURLE_OK;
    }
    return error;
}

static CURLcode attempts_run(struct http_transfer *transfer)
{
    const struct objects *objects = transfer->objects;
    uint64_t mark = transfer->furthest, pause_ms = PAUSE_MS_FIRST;
    time_t marked_s = seconds_now();

    for (;;) {
        const CURLcode error = attempt_settle(transfer);
        const curl_off_t wait_s = transfer->retry_after_s > 0 ? transfer->retry_after_s : 0;

        if (transfer->furthest - mark >= PROGRESS_SIZE_MIN) {
            mark = transfer->furthest;
            marked_s = seconds_now();
            pause_ms = PAUSE_MS_FIRST;
        }
        if (failure_of(transfer, error) != OBJECTS_UNAVAILABLE ||
            wait_s > objects->config.patience_s - (seconds_now() - marked_s)) {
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
    struct http_transfer transfer = {
        .objects = objects, .exchange = exchange, .furthest = exchange->present};
    const CURLcode error = attempts_run(&transfer);

    exchange->is_about_backups = objects->config.holds_backups;
    exchange->present = exchange->sink ? transfer.furthest : 0;
    objects->last_failure = failure_of(&transfer, error);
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
    return objects->last_failure == OBJECTS_UNAVAILABLE ? exchange_check(exchange, ret_refusal)
                                                        : STATUS_OK;
}

/* --- the answer --- */

static const char *meaning_of(const struct http_exchange *exchange)
{
    static const char region[] = ": the operator has to check image-store-region";
    static const char own_region[] = ": the bucket is in another region";
    static const char token[] = ": the login's session token is wrong or has expired";
    /* The error's name, its meaning, and any other wording for a bucket that may be an owner's. */
    static const char *const meanings[][3] = {
        {"RequestTimeTooSkewed", ": this machine's clock and the store's differ too much"},
        {"AuthorizationHeaderMalformed", region, own_region},
        {"IllegalLocationConstraintException", region, own_region},
        {"InvalidRegion", region, own_region},
        {"PermanentRedirect",
         ": the bucket is in another region than image-store and image-store-region say",
         ": the bucket is in another region, which has another URL"},
        {"NoSuchBucket", ": the bucket that image-store names does not exist",
         ": the bucket does not exist"},
        {"InvalidObjectState",
         ": the file is archived, as in Glacier, and has to be restored first"},
        {"ExpiredToken", token},
        {"InvalidToken", token},
        {"InvalidTokenId", token},
        {"InvalidAccessKeyId", ": the login's access key is unknown or has expired"},
        {"SignatureDoesNotMatch", ": the login's secret is wrong, or a proxy changes the request"},
    };
    const struct error_name name = error_name_of(exchange);

    for (size_t i = 0; i < ARRAY_SIZE(meanings); i++) {
        if (strcmp(name.text, meanings[i][0]) == 0) {
            return exchange->is_about_backups && meanings[i][2] ? meanings[i][2] : meanings[i][1];
        }
    }
    /* S3 does not tell a login that may not list a directory what is missing there. */
    if (exchange->code == EXCHANGE_FORBIDDEN && exchange->sink && !exchange->is_anonymous &&
        (!*name.text || strcmp(name.text, "AccessDenied") == 0)) {
        return ": it lacks the file, or the login may not read it";
    }
    if (exchange->code == CODE_UNAUTHORIZED || exchange->code == EXCHANGE_FORBIDDEN) {
        return exchange->is_anonymous && !exchange->is_about_backups
                   ? ": it is private, so customers and nodes need logins"
                   : ": it does not accept the login for that";
    }
    if (exchange->code == CODE_TOO_LARGE) {
        return ": it limits the size of uploads";
    }
    /* nginx answers so if the directory disappears during an upload. */
    if (exchange->code == CODE_SERVER_ERROR && strcmp(exchange->method, "PUT") == 0) {
        return ": it cannot write the file, or the directory was removed meanwhile";
    }
    if (exchange->code == CODE_FULL) {
        return ": it is full";
    }
    return exchange->code >= CODE_REDIRECTION && exchange->code < EXCHANGE_BAD_REQUEST
               ? ": redirections are not followed"
               : "";
}

enum status exchange_check(const struct http_exchange *exchange, struct refusal *ret_refusal)
{
    const struct error_name name = error_name_of(exchange);
    char message[MESSAGE_SIZE];

    if (is_success(exchange->code) && !xml_has(exchange_body(exchange), "Error")) {
        return STATUS_OK;
    }
    if (!*name.text || !xml_text(exchange_body(exchange), "Message", sizeof message, message)) {
        message[0] = '\0';
    }
    return refuse(ret_refusal, REFUSAL_IMAGE_STORE, "it answers %s with HTTP status %ld%s%s%s%s%s",
                  exchange->method, exchange->code, *name.text ? " " : "", name.text,
                  meaning_of(exchange), *message ? "; its message: " : "", message);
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
