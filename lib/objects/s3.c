#include "lib/objects/s3.h"

#include "lib/base/arithmetic.h"
#include "lib/crypto/checksum.h"
#include "lib/objects/exchange.h"
#include "lib/objects/xml.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    PART_SIZE_STEP = 32 << 20, /* bytes; what an interruption costs, up to 312 GiB */
    PART_COUNT_MAX = 10000,    /* S3's limit */
    PAGE_COUNT_MAX = 100,      /* of an upload's parts; each has up to 1,000 */
    /* That is enough for the files of a backup of the largest disks. */
    DIRECTORY_PAGE_COUNT_MAX = 10240,
    MD5_UNASKED_SIZE_MAX = 8 << 20, /* bytes, which are hashed in about 10 ms */
    TOKEN_SIZE = 1025,              /* of an upload's id, or a listing's continuation */
    COMPLETION_SIZE_MAX = PART_COUNT_MAX * (EXCHANGE_ETAG_SIZE + 100),
};

/* A value in a query, as the signature wants it. */
struct s3_value {
    char text[3 * TOKEN_SIZE];
};
enum { QUERY_SIZE = 2 * sizeof(struct s3_value) + 100 };

static struct s3_value value_of(const char *text)
{
    static const char unreserved[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~";
    struct s3_value value = {""};

    ASSERT(strlen(text) < TOKEN_SIZE);
    for (char *at = value.text; *text; text++) {
        at += snprintf(at, sizeof "%00", strchr(unreserved, *text) ? "%c" : "%%%02X", *text);
    }
    return value;
}

static bool is_truncated(const struct http_exchange *page)
{
    char text[sizeof "true"];

    return xml_text(exchange_body(page), "IsTruncated", sizeof text, text) &&
           strcmp(text, "true") == 0;
}

static enum status refuse_answer(const char *what, struct refusal *ret_refusal)
{
    return refuse(ret_refusal, REFUSAL_IMAGE_STORE, "it does not answer as S3 does: %s", what);
}

/* --- checksums --- */

static enum status md5_encode(const struct http_exchange *put, char ret_text[BASE64_SIZE(MD5_SIZE)])
{
    OWN(checksummer) struct checksummer *checksummer = NULL;
    uint8_t buffer[64 << 10];
    struct checksum md5;

    TRY(checksummer_new(MD5_SIZE, &checksummer));
    for (uint64_t done = 0; done < put->size; done += sizeof buffer) {
        const size_t size = (size_t)min_u64(put->size - done, sizeof buffer);

        TRY(put->source->read(put->source->argument, put->offset + done, buffer, size));
        TRY(checksummer_add(checksummer, (struct view){buffer, size}));
    }
    TRY(checksummer_finish(checksummer, &md5));
    base64_encode(checksum_view(&md5), ret_text);
    return STATUS_OK;
}

/*
 * A bucket with Object Lock may demand Content-MD5, the only checksum that all servers know. MD5 is
 * slower than a fast network, so large bodies get it only once the server has refused one. That
 * costs a round trip, because libcurl waits for "100 Continue" before it sends such a body.
 */
static enum status body_put(struct objects *objects, struct http_exchange *put,
                            struct refusal *ret_refusal)
{
    char header[sizeof "Content-MD5: " + BASE64_SIZE(MD5_SIZE)];
    enum status status;

    if (!objects->needs_md5 && put->size > MD5_UNASKED_SIZE_MAX) {
        TRY(exchange_run(objects, put, ret_refusal));
        if (put->code != EXCHANGE_BAD_REQUEST) {
            return exchange_check(put, ret_refusal);
        }
        objects->needs_md5 = true;
    }
    TRY(md5_encode(put, stpcpy(header, "Content-MD5: ")));
    put->header = header;
    status = exchange_demand(objects, put, ret_refusal);
    put->header = NULL;
    return status;
}

/* --- requests to the bucket --- */

struct s3_key {
    char text[IMAGE_STORE_URL_LENGTH_MAX + 1 + EXCHANGE_PATH_SIZE];
};

/* What the store's URL has after the bucket is the beginning of every key. */
static struct s3_key key_of(const struct objects *objects, size_t bucket_length, const char *path)
{
    const char *rest = objects->config.store->url + bucket_length;
    struct s3_key key;

    (void)snprintf(key.text, sizeof key.text, "%s%s%s", *rest ? rest + 1 : "", *rest ? "/" : "",
                   path);
    return key;
}

struct bucket_listing {
    const char *path;
    const char *before, *after; /* the parts of the query around its prefix */
    const char *element;        /* that a proper answer has */
};

/*
 * A URL does not show where its bucket ends: https://HOST/a is either the bucket a, or a directory
 * of a bucket that HOST names. So this tries ever shorter URLs until one answers with a listing.
 * If none does, *page has the most telling answer. It is zeroes at first.
 */
static enum status bucket_ask(struct objects *objects, const struct bucket_listing *listing,
                              struct http_exchange *page, struct refusal *ret_refusal)
{
    const char *url = objects->config.store->url, *host = strstr(url, "//") + 2;
    const char *end = url + (objects->bucket_length ?: strlen(url));

    do {
        char query[2 * QUERY_SIZE];
        OWN(http_exchange)
        struct http_exchange get = {
            .method = "GET", .path = "", .query = query, .url_length = (size_t)(end - url)};

        (void)snprintf(query, sizeof query, "%sprefix=%s%s", listing->before,
                       value_of(key_of(objects, get.url_length, listing->path).text).text,
                       listing->after);
        TRY(exchange_run(objects, &get, ret_refusal));
        get.query = NULL;
        if (xml_has(exchange_body(&get), listing->element)) {
            objects->bucket_length = get.url_length;
        }
        if (objects->bucket_length > 0 || page->code == 0 ||
            (page->code == EXCHANGE_NOT_FOUND &&
             !view_contains(exchange_body(page), "NoSuchBucket"))) {
            exchange_free(page);
            *page = TAKE(get);
        }
        end = memrchr(host, '/', (size_t)(end - host));
    } while (end && objects->bucket_length == 0);
    return STATUS_OK;
}

/* --- unfinished uploads --- */

/*
 * The id of an unfinished upload is kept in a small object beside its target, because the right to
 * list uploads cannot be limited to a prefix. The listing is still used where it is allowed, since
 * earlier releases wrote no such marker.
 */
static struct s3_key marker_of(const char *path)
{
    struct s3_key marker;

    (void)snprintf(marker.text, sizeof marker.text, "%s.upload", path);
    return marker;
}

/* ret_id is "" if there is no marker. */
static enum status marker_read(struct objects *objects, const char *path, char ret_id[TOKEN_SIZE],
                               struct refusal *ret_refusal)
{
    const struct s3_key marker = marker_of(path);
    OWN(http_exchange) struct http_exchange get = {.method = "GET", .path = marker.text};

    TRY(exchange_run(objects, &get, ret_refusal));
    if (get.code != EXCHANGE_OK || !xml_text(exchange_body(&get), "UploadId", TOKEN_SIZE, ret_id)) {
        ret_id[0] = '\0';
    }
    return STATUS_OK;
}

/* A marker holds the answer with which the server began the upload. */
static enum status marker_write(struct objects *objects, const char *path, struct view answer,
                                struct refusal *ret_refusal)
{
    const struct s3_key marker = marker_of(path);
    const struct object_source source = object_source_of_view(&answer);
    OWN(http_exchange)
    struct http_exchange put = {
        .method = "PUT", .path = marker.text, .source = &source, .size = source.size};

    return body_put(objects, &put, ret_refusal);
}

static enum status uploads_ask(struct objects *objects, const char *path,
                               struct http_exchange *page, struct refusal *ret_refusal)
{
    const struct bucket_listing listing = {path, "", "&uploads=", "ListMultipartUploadsResult"};
    const struct bucket_listing probe = {path, "list-type=2&max-keys=1&", "", "ListBucketResult"};
    OWN(http_exchange) struct http_exchange answer = {0};

    /* SeaweedFS lists uploads under any URL, so only a listing of objects finds the bucket. */
    if (objects->bucket_length == 0) {
        TRY(bucket_ask(objects, &probe, &answer, ret_refusal));
    }
    return bucket_ask(objects, &listing, page, ret_refusal);
}

/* The next one of that object, or in that directory. */
static bool upload_next(const struct objects *objects, struct view *rest, const char *path,
                        char ret_path[EXCHANGE_PATH_SIZE], char ret_id[TOKEN_SIZE])
{
    const struct s3_key wanted = key_of(objects, objects->bucket_length, path);
    const size_t length = strlen(wanted.text);
    struct s3_key key;
    const char *name = key.text + length;
    struct view upload;

    while (xml_next(rest, "Upload", &upload)) {
        if (xml_text(upload, "Key", sizeof key.text, key.text) &&
            xml_text(upload, "UploadId", TOKEN_SIZE, ret_id) &&
            strncmp(key.text, wanted.text, length) == 0 &&
            (!*name || (name[-1] == '/' && !name[strspn(name, "0123456789abcdef")])) &&
            snprintf(ret_path, EXCHANGE_PATH_SIZE, "%s%s", path, name) < (int)EXCHANGE_PATH_SIZE) {
            return true;
        }
    }
    return false;
}

static enum status upload_abort(struct objects *objects, const char *path, const char *id,
                                struct refusal *ret_refusal)
{
    char query[QUERY_SIZE];

    (void)snprintf(query, sizeof query, "uploadId=%s", value_of(id).text);
    return exchange_delete(objects, path, query, ret_refusal);
}

enum status s3_abort_uploads(struct objects *objects, const char *path, struct refusal *ret_refusal)
{
    OWN(http_exchange) struct http_exchange page = {0};
    char found[EXCHANGE_PATH_SIZE], id[TOKEN_SIZE];

    TRY(marker_read(objects, path, id, ret_refusal));
    if (*id) {
        TRY(upload_abort(objects, path, id, ret_refusal));
        TRY(exchange_delete(objects, marker_of(path).text, NULL, ret_refusal));
    }
    TRY(uploads_ask(objects, path, &page, ret_refusal));
    for (struct view rest = exchange_body(&page); upload_next(objects, &rest, path, found, id);) {
        TRY(upload_abort(objects, found, id, ret_refusal));
    }
    return STATUS_OK;
}

/* --- multipart uploads --- */

struct multipart {
    struct objects *objects;
    const char *path;
    const struct object_source *source;
    uint64_t part_size; /* follows from the object's size, so that a resumed upload has the same */
    size_t part_count;
    struct s3_value id;
    char (*etags)[EXCHANGE_ETAG_SIZE]; /* "": the server lacks that part */
};

static void multipart_free(struct multipart *upload)
{
    free((void *)upload->etags);
}
DEFINE_OWN_VALUE(multipart, multipart_free)

static uint64_t part_size_at(const struct multipart *upload, size_t index)
{
    const uint64_t left = upload->source->size - index * upload->part_size;

    return left < upload->part_size ? left : upload->part_size;
}

/* It goes back to the server inside XML. */
static bool etag_take(struct multipart *upload, size_t index, const char *etag)
{
    if (!*etag || strpbrk(etag, "<>&")) {
        return false;
    }
    (void)snprintf(upload->etags[index], EXCHANGE_ETAG_SIZE, "%s", etag);
    return true;
}

static void parts_note(struct multipart *upload, struct view rest)
{
    struct view part;

    while (xml_next(&rest, "Part", &part)) {
        char etag[EXCHANGE_ETAG_SIZE];
        uint64_t number, size;

        if (xml_number(part, "PartNumber", &number) && number >= 1 &&
            number <= upload->part_count && xml_number(part, "Size", &size) &&
            size == part_size_at(upload, number - 1) && xml_text(part, "ETag", sizeof etag, etag)) {
            (void)etag_take(upload, number - 1, etag);
        }
    }
}

/* Parts that the server does not list are sent again. STATUS_NOT_FOUND: the upload is gone. */
static enum status parts_ask(struct multipart *upload, struct refusal *ret_refusal)
{
    uint64_t marker = 0;

    for (unsigned pages = 0; pages < PAGE_COUNT_MAX; pages++) {
        char query[QUERY_SIZE];
        OWN(http_exchange)
        struct http_exchange page = {.method = "GET", .path = upload->path, .query = query};

        (void)snprintf(query, sizeof query, "part-number-marker=%" PRIu64 "&uploadId=%s", marker,
                       upload->id.text);
        TRY(exchange_run(upload->objects, &page, ret_refusal));
        if (pages == 0 && page.code == EXCHANGE_NOT_FOUND) {
            return STATUS_NOT_FOUND;
        }
        parts_note(upload, exchange_body(&page));
        if (!is_truncated(&page) ||
            !xml_number(exchange_body(&page), "NextPartNumberMarker", &marker)) {
            break;
        }
    }
    return STATUS_OK;
}

/* STATUS_NOT_FOUND: there is none to resume. */
static enum status upload_resume(struct multipart *upload, struct refusal *ret_refusal)
{
    OWN(http_exchange) struct http_exchange page = {0};
    char found[EXCHANGE_PATH_SIZE], id[TOKEN_SIZE];
    struct view rest;

    TRY(marker_read(upload->objects, upload->path, id, ret_refusal));
    if (!*id) {
        TRY(uploads_ask(upload->objects, upload->path, &page, ret_refusal));
        rest = exchange_body(&page);
        if (!upload_next(upload->objects, &rest, upload->path, found, id)) {
            return STATUS_NOT_FOUND;
        }
    }
    upload->id = value_of(id);
    return parts_ask(upload, ret_refusal);
}

static enum status upload_begin(struct multipart *upload, struct refusal *ret_refusal)
{
    struct view empty = {0};
    const struct object_source nothing = object_source_of_view(&empty);
    OWN(http_exchange)
    struct http_exchange create = {
        .method = "POST", .path = upload->path, .query = "uploads=", .source = &nothing};
    const enum status status = upload_resume(upload, ret_refusal);
    char id[TOKEN_SIZE];

    if (status != STATUS_NOT_FOUND) {
        return status;
    }
    TRY(exchange_demand(upload->objects, &create, ret_refusal));
    if (!xml_text(exchange_body(&create), "UploadId", sizeof id, id)) {
        return refuse_answer("an upload has no id", ret_refusal);
    }
    upload->id = value_of(id);
    return marker_write(upload->objects, upload->path, exchange_body(&create), ret_refusal);
}

static enum status part_send(struct multipart *upload, size_t index, struct refusal *ret_refusal)
{
    char query[QUERY_SIZE];
    OWN(http_exchange)
    struct http_exchange put = {.method = "PUT",
                                .path = upload->path,
                                .query = query,
                                .source = upload->source,
                                .offset = index * upload->part_size,
                                .size = part_size_at(upload, index)};

    (void)snprintf(query, sizeof query, "partNumber=%zu&uploadId=%s", index + 1, upload->id.text);
    TRY(body_put(upload->objects, &put, ret_refusal));
    return etag_take(upload, index, put.etag) ? STATUS_OK
                                              : refuse_answer("a part has no ETag", ret_refusal);
}

static enum status upload_complete(const struct multipart *upload, struct refusal *ret_refusal)
{
    OWN(writer) struct writer xml = writer_new(COMPLETION_SIZE_MAX);
    char query[QUERY_SIZE];
    struct view text;
    struct object_source source;
    OWN(http_exchange)
    struct http_exchange post = {.method = "POST",
                                 .path = upload->path,
                                 .query = query,
                                 .header = "Content-Type: application/xml",
                                 .final_size = exchange_final_size(upload->objects, upload->source),
                                 .source = &source};

    writer_format(&xml, "<CompleteMultipartUpload>");
    for (size_t i = 0; i < upload->part_count; i++) {
        writer_format(&xml, "<Part><PartNumber>%zu</PartNumber><ETag>%s</ETag></Part>", i + 1,
                      upload->etags[i]);
    }
    writer_format(&xml, "</CompleteMultipartUpload>");
    TRY(xml.status);
    text = (struct view){xml.data, xml.size};
    source = object_source_of_view(&text);
    post.size = source.size;
    (void)snprintf(query, sizeof query, "uploadId=%s", upload->id.text);
    TRY(exchange_run(upload->objects, &post, ret_refusal));
    /* A server forgets an upload that it has completed, even if its answer was lost. */
    if (post.code != EXCHANGE_NOT_FOUND ||
        !exchange_finds(upload->objects, upload->path, upload->source->size)) {
        TRY(exchange_check(&post, ret_refusal));
    }
    /* The object is complete, even if a lock keeps its marker. */
    (void)!exchange_delete(upload->objects, marker_of(upload->path).text, NULL, NULL);
    return STATUS_OK;
}

static uint64_t divide_up(uint64_t dividend, uint64_t divisor)
{
    return (dividend + divisor - 1) / divisor;
}

enum status s3_put(struct objects *objects, const char *path, const struct object_source *source,
                   struct refusal *ret_refusal)
{
    OWN(multipart) struct multipart upload = {.objects = objects, .path = path, .source = source};
    OWN(http_exchange)
    struct http_exchange put = {.method = "PUT",
                                .path = path,
                                .source = source,
                                .size = source->size,
                                .final_size = exchange_final_size(objects, source)};

    if (source->size <= PART_SIZE_STEP) {
        return body_put(objects, &put, ret_refusal);
    }
    upload.part_size =
        divide_up(source->size, (uint64_t)PART_SIZE_STEP * PART_COUNT_MAX) * PART_SIZE_STEP;
    upload.part_count = (size_t)divide_up(source->size, upload.part_size);
    upload.etags = calloc(upload.part_count, sizeof *upload.etags);
    if (!upload.etags) {
        return STATUS_NO_MEMORY;
    }
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the analyzer does not see that OWN frees it. */
    TRY(upload_begin(&upload, ret_refusal));
    for (size_t i = 0; i < upload.part_count; i++) {
        if (!upload.etags[i][0]) {
            TRY(part_send(&upload, i, ret_refusal));
        }
    }
    return upload_complete(&upload, ret_refusal);
}

/* --- directories --- */

static enum status entries_add(struct view xml, const char *directory, struct object_list *list,
                               struct refusal *ret_refusal)
{
    char key[sizeof(struct s3_key)];
    struct view entry;
    uint64_t size;

    for (struct view rest = xml; xml_next(&rest, "Contents", &entry);) {
        if (xml_text(entry, "Key", sizeof key, key) && strcmp(key, directory) != 0 &&
            xml_number(entry, "Size", &size)) {
            TRY(object_list_add(list, key, size, false, ret_refusal));
        }
    }
    for (struct view rest = xml; xml_next(&rest, "CommonPrefixes", &entry);) {
        if (xml_text(entry, "Prefix", sizeof key, key)) {
            TRY(object_list_add(list, key, 0, true, ret_refusal));
        }
    }
    return STATUS_OK;
}

enum status s3_list(struct objects *objects, const char *directory, struct object_list *list,
                    struct refusal *ret_refusal)
{
    char token[TOKEN_SIZE] = "";

    for (unsigned pages = 0; pages < DIRECTORY_PAGE_COUNT_MAX; pages++) {
        char query[QUERY_SIZE];
        const struct bucket_listing listing = {directory, query, "", "ListBucketResult"};
        OWN(http_exchange) struct http_exchange page = {0};

        (void)snprintf(query, sizeof query, "%s%s%sdelimiter=%%2F&list-type=2&",
                       *token ? "continuation-token=" : "", value_of(token).text,
                       *token ? "&" : "");
        TRY(bucket_ask(objects, &listing, &page, ret_refusal));
        TRY(exchange_check(&page, ret_refusal));
        if (!xml_has(exchange_body(&page), listing.element)) {
            return refuse_answer("a listing is missing", ret_refusal);
        }
        TRY(entries_add(exchange_body(&page),
                        key_of(objects, objects->bucket_length, directory).text, list,
                        ret_refusal));
        if (!is_truncated(&page)) {
            return STATUS_OK;
        }
        if (!xml_text(exchange_body(&page), "NextContinuationToken", sizeof token, token)) {
            break;
        }
    }
    return refuse_answer("a listing has no end", ret_refusal);
}

struct directory_removal {
    struct objects *objects;
    const char *directory;
    struct refusal *refusal;
};

static enum status entry_remove(void *argument, const struct object_entry *entry)
{
    const struct directory_removal *removal = argument;
    char path[EXCHANGE_PATH_SIZE + OBJECT_NAME_SIZE];

    (void)snprintf(path, sizeof path, "%s%s", removal->directory, entry->name);
    return exchange_delete(removal->objects, path, NULL, removal->refusal);
}

enum status s3_remove_directory(struct objects *objects, const char *directory,
                                struct refusal *ret_refusal)
{
    struct directory_removal removal = {objects, directory, ret_refusal};
    struct object_list list = {.visit = entry_remove, .argument = &removal};

    TRY(s3_abort_uploads(objects, directory, ret_refusal));
    TRY(s3_list(objects, directory, &list, ret_refusal));
    /* Servers that keep objects in a file system list a directory until it is deleted too. */
    return exchange_delete(objects, directory, NULL, ret_refusal);
}

/* --- versions --- */

static bool rule_expires_versions(struct view rule, const char *prefix)
{
    char status[sizeof "Enabled"];
    struct object_prefix filter = {""};

    return xml_text(rule, "Status", sizeof status, status) && strcmp(status, "Enabled") == 0 &&
           xml_has(rule, "NoncurrentVersionExpiration") && !xml_has(rule, "Tag") &&
           !xml_has(rule, "NewerNoncurrentVersions") &&
           (!xml_has(rule, "Prefix") ||
            xml_text(rule, "Prefix", sizeof filter.text, filter.text)) &&
           view_begins_with(view_string(prefix), filter.text);
}

enum status objects_check_versions(struct objects *objects, struct object_prefix *ret_prefix,
                                   struct refusal *ret_refusal)
{
    OWN(http_exchange)
    struct http_exchange get = {
        .method = "GET", .path = "", .query = "lifecycle=", .url_length = objects->bucket_length};
    struct view rule;

    if (!objects->is_versioned || objects->bucket_length == 0) {
        return STATUS_OK;
    }
    (void)snprintf(ret_prefix->text, sizeof ret_prefix->text, "%.*s", IMAGE_STORE_URL_LENGTH_MAX,
                   key_of(objects, objects->bucket_length, "").text);
    TRY(exchange_run(objects, &get, ret_refusal));
    TRY(get.code == EXCHANGE_NOT_FOUND ? STATUS_NOT_FOUND : exchange_check(&get, ret_refusal));
    for (struct view rest = exchange_body(&get); xml_next(&rest, "Rule", &rule);) {
        if (rule_expires_versions(rule, ret_prefix->text)) {
            return STATUS_OK;
        }
    }
    return STATUS_NOT_FOUND;
}
