#include "lib/objects/web_file.h"

#include "lib/base/descriptor.h"

#include <config.h>

#include <curl/curl.h>
#include <string.h>

enum {
    ATTEMPT_COUNT_MAX = 5,
    REDIRECT_COUNT_MAX = 8,
    CONNECT_S = 20,
    SILENCE_S = 30,
    BYTES_PER_S_MIN = 1024,
};

struct web_transfer {
    const struct web_file *file;
    uint64_t size;       /* of what the file has */
    uint64_t first_size; /* when this attempt began */
    int write_error;
};

/* NOLINTNEXTLINE(readability-non-const-parameter): libcurl fixes the type. */
static size_t on_body(char *data, UNUSED size_t one, size_t size, void *argument)
{
    struct web_transfer *transfer = argument;

    if (size > transfer->file->size_max - transfer->size) {
        transfer->write_error = EFBIG;
        return CURL_WRITEFUNC_ERROR;
    }
    if (!fd_write_all(transfer->file->fd, (struct view){(const uint8_t *)data, size})) {
        transfer->write_error = errno;
        return CURL_WRITEFUNC_ERROR;
    }
    transfer->size += size;
    return size;
}

static int on_progress(void *argument, curl_off_t expected, UNUSED curl_off_t received,
                       UNUSED curl_off_t to_send, UNUSED curl_off_t sent)
{
    const struct web_transfer *transfer = argument;
    const uint64_t total = expected > 0 ? transfer->first_size + (uint64_t)expected : 0;

    return !transfer->file->on_progress(transfer->file->argument, transfer->size, total);
}

static bool options_set(CURL *curl, struct web_transfer *transfer)
{
    const struct web_file *file = transfer->file;
    const char *protocols = file->needs_tls ? "https" : "http,https";

    return !curl_easy_setopt(curl, CURLOPT_URL, file->url) &&
           !curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, protocols) &&
           !curl_easy_setopt(curl, CURLOPT_REDIR_PROTOCOLS_STR, protocols) &&
           !curl_easy_setopt(curl, CURLOPT_FOLLOWLOCATION, 1L) &&
           !curl_easy_setopt(curl, CURLOPT_MAXREDIRS, (long)REDIRECT_COUNT_MAX) &&
           !curl_easy_setopt(curl, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2) &&
           (!file->ca_path || !curl_easy_setopt(curl, CURLOPT_CAINFO, file->ca_path)) &&
           !curl_easy_setopt(curl, CURLOPT_FAILONERROR, 1L) &&
           !curl_easy_setopt(curl, CURLOPT_MAXFILESIZE_LARGE, (curl_off_t)file->size_max) &&
           !curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, (long)CONNECT_S) &&
           !curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, (long)BYTES_PER_S_MIN) &&
           !curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, (long)SILENCE_S) &&
           !curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L) &&
           !curl_easy_setopt(curl, CURLOPT_USERAGENT, "tccp/" PACKAGE_VERSION) &&
           !curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L) &&
           !curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_progress) &&
           !curl_easy_setopt(curl, CURLOPT_XFERINFODATA, transfer) &&
           !curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_body) &&
           !curl_easy_setopt(curl, CURLOPT_WRITEDATA, transfer);
}

/* Returns whether another attempt is worthwhile, and prepares the file for it. */
static bool retry_prepare(struct web_transfer *transfer, CURLcode error)
{
    const int fd = transfer->file->fd;

    if (error == CURLE_RANGE_ERROR) {
        transfer->size = 0;
        return ftruncate(fd, 0) == 0 && lseek(fd, 0, SEEK_SET) == 0;
    }
    return error != CURLE_OK && error != CURLE_ABORTED_BY_CALLBACK && error != CURLE_WRITE_ERROR &&
           transfer->size > transfer->first_size;
}

static CURLcode attempts_run(CURL *curl, struct web_transfer *transfer)
{
    unsigned count = 0;
    CURLcode error;

    do {
        transfer->first_size = transfer->size;
        error = curl_easy_setopt(curl, CURLOPT_RESUME_FROM_LARGE, (curl_off_t)transfer->size);
        if (error == CURLE_OK) {
            error = curl_easy_perform(curl);
        }
    } while (++count < ATTEMPT_COUNT_MAX && retry_prepare(transfer, error));
    return error;
}

enum status web_file_download(const struct web_file *file, char ret_reason[WEB_FILE_REASON_SIZE])
{
    struct web_transfer transfer = {.file = file};
    CURL *curl = curl_easy_init();
    CURLcode error = CURLE_FAILED_INIT;
    long code = 0;

    if (curl && options_set(curl, &transfer)) {
        error = attempts_run(curl, &transfer);
        (void)curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &code);
    }
    curl_easy_cleanup(curl);
    if (error == CURLE_OK) {
        return STATUS_OK;
    }
    if (error == CURLE_HTTP_RETURNED_ERROR) {
        (void)snprintf(ret_reason, WEB_FILE_REASON_SIZE, "the server answers with HTTP status %ld",
                       code);
    } else if (error == CURLE_UNSUPPORTED_PROTOCOL && file->needs_tls) {
        (void)snprintf(ret_reason, WEB_FILE_REASON_SIZE, "it leads to a URL that is not https");
    } else {
        (void)snprintf(ret_reason, WEB_FILE_REASON_SIZE, "%s",
                       transfer.write_error ? strerror(transfer.write_error)
                                            : curl_easy_strerror(error));
    }
    return error == CURLE_ABORTED_BY_CALLBACK ? STATUS_CLOSED : STATUS_IO;
}
