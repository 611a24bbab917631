/* What the client asks of an S3 server, and what it concludes from a script of answers. */
#include "tests/support/base/test.h"

#include "lib/objects/objects.h"

#include <arpa/inet.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

/* An answer is its status, any headers, a newline and the body. */
#define FAILURE(status, code) status " No\n<Error><Code>" code "</Code></Error>"
#define LISTING(content) "200 OK\n<ListBucketResult>" content "</ListBucketResult>"
#define ENTRY(key, size) "<Contents><Key>" key "</Key><Size>" size "</Size></Contents>"
#define RULE(status, filter, action)                                                               \
    "200 OK\n<Rule><Status>" status "</Status><Filter>" filter "</Filter><" action "/></Rule>"
#define ANSWERS(...) ((const char *const[]){__VA_ARGS__, NULL})

enum { LOG_SIZE = 4096, LARGE_SIZE = 9 << 20 };

struct bucket {
    pid_t server;
    char *log; /* "METHOD PATH[ signed][ MD5]," for each request, shared with the server */
    struct image_store store;
    struct objects *objects;
    struct refusal refusal;
};

static void request_answer(FILE *peer, const char *answer, char *log)
{
    const char *body = strrchr(answer, '\n') + 1;
    char line[2048], md5[32] = "";
    bool is_signed = false, waits = false;
    long size = 0;

    ASSERT(fgets(line, sizeof line, peer));
    log += strlen(log);
    log += sprintf(log, "%.*s", (int)(strchr(line, '/') - line + strcspn(strchr(line, '/'), "? ")),
                   line);
    while (fgets(line, sizeof line, peer) && *line != '\r') {
        is_signed |= strstr(line, "Authorization: AWS4") == line;
        waits |= strstr(line, "Expect: 100") == line;
        (void)sscanf(line, "Content-MD5:%31[^\r]", md5);
        if (strstr(line, "Content-Length:") == line) {
            size = strtol(strchr(line, ' '), NULL, 10);
        }
    }
    (void)sprintf(log, "%s%s,", is_signed ? " signed" : "", md5);
    if (waits && *answer == '2') {
        (void)dprintf(fileno(peer), "HTTP/1.1 100 Continue\r\n\r\n");
    } else if (waits) {
        size = 0;
    }
    while (size > 0) {
        const size_t count = fread(line, 1, size < 2048 ? (size_t)size : sizeof line, peer);

        ASSERT(count > 0);
        size -= (long)count;
    }
    (void)dprintf(fileno(peer), "HTTP/1.1 %.*s\r\nConnection: close\r\n\r\n%s",
                  (int)(body - 1 - answer), answer, body);
}

static void bucket_free(struct bucket *bucket)
{
    objects_close(bucket->objects);
    (void)kill(bucket->server, SIGKILL);
    (void)waitpid(bucket->server, NULL, 0);
    (void)munmap(bucket->log, LOG_SIZE);
}
DEFINE_OWN_VALUE(bucket, bucket_free)

static void bucket_open(struct bucket *bucket, const char *path, bool holds_backups,
                        const char *const *answers)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    const int listener = socket(AF_INET, SOCK_STREAM, 0);
    socklen_t size = sizeof address;

    assert_int_equal(bind(listener, (struct sockaddr *)&address, size), 0);
    assert_int_equal(listen(listener, 1), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&address, &size), 0);
    bucket->log = mmap(NULL, LOG_SIZE, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    bucket->server = fork();
    assert_true(bucket->server >= 0);
    if (bucket->server == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        for (; *answers; answers++) {
            FILE *peer = fdopen(accept(listener, NULL, NULL), "r");

            request_answer(peer, *answers, bucket->log);
            (void)fclose(peer);
        }
        _exit(0);
    }
    (void)close(listener);
    bucket->store = (struct image_store){.region = "eu-1", .login = "key:secret"};
    (void)snprintf(bucket->store.url, sizeof bucket->store.url, "http://127.0.0.1:%u%s",
                   ntohs(address.sin_port), path);
    assert_ok(objects_open(&(struct objects_config){.store = &bucket->store,
                                                    .patience_s = 20,
                                                    .holds_backups = holds_backups},
                           &bucket->objects));
}

static int proxies_unset(UNUSED void **state)
{
    return setenv("no_proxy", "*", 1);
}
TESTS_HAVE(.before_all = proxies_unset);

static enum status size_after_refusal(const char *listing, uint64_t *ret_size)
{
    OWN(bucket) struct bucket bucket = {0};

    bucket_open(&bucket, "", true, ANSWERS("403 No\n", listing));
    return objects_size(bucket.objects, "d/f", ret_size, &bucket.refusal);
}

TEST(a_refused_request_is_a_missing_file_only_if_a_listing_says_so)
{
    uint64_t size;

    assert_status(size_after_refusal(FAILURE("403", "UserSuspended"), &size), STATUS_REFUSED);
    assert_status(size_after_refusal("200 OK\n<html/>", &size), STATUS_REFUSED);
    assert_status(size_after_refusal(LISTING(ENTRY("d/g", "1")), &size), STATUS_NOT_FOUND);
    assert_ok(size_after_refusal(LISTING(ENTRY("d/f", "7")), &size));
    assert_int_equal(size, 7);
}

static enum status discard(UNUSED void *argument, UNUSED struct view data)
{
    return STATUS_OK;
}

static enum status file_get(struct bucket *bucket)
{
    return objects_get(bucket->objects, "d/f", &(struct object_sink){100, discard, NULL},
                       &bucket->refusal);
}

TEST(a_tenants_bucket_is_asked_with_the_login)
{
    OWN(bucket) struct bucket own = {0}, store = {0};

    bucket_open(&own, "/tenant:b", true, ANSWERS("200 OK\nfile"));
    assert_ok(file_get(&own));
    assert_string_equal(own.log, "GET /tenant%3Ab/d/f signed,");

    bucket_open(&store, "", false,
                ANSWERS(FAILURE("404", "NoSuchBucket"), "200 OK\nfile", FAILURE("404", "NoSuchKey"),
                        FAILURE("403", "AccessDenied"), FAILURE("404", "NoSuchBucket"),
                        FAILURE("403", "UserSuspended"), FAILURE("403", "UserSuspended")));
    assert_ok(file_get(&store));
    assert_string_equal(store.log, "GET /d/f,GET /d/f signed,");
    assert_status(file_get(&store), STATUS_NOT_FOUND);
    assert_status(file_get(&store), STATUS_REFUSED);
}

TEST(a_wrong_region_and_an_archived_file_are_named_with_the_servers_printable_message)
{
    OWN(bucket) struct bucket bucket = {0};

    bucket_open(&bucket, "", true,
                ANSWERS("400 No\n<Error><Code>AuthorizationHeaderMalformed</Code>"
                        "<Message>expecting &#39;eu-2&#39;</Message></Error>",
                        "403 No\n<Error><Code>InvalidObjectState</Code>"
                        "<Message>\033[2J</Message></Error>",
                        LISTING(ENTRY("d/f", "7"))));
    assert_status(file_get(&bucket), STATUS_REFUSED);
    assert_non_null(strstr(bucket.refusal.detail, "another region; its message: expecting 'eu-2'"));
    assert_status(file_get(&bucket), STATUS_REFUSED);
    assert_non_null(strstr(bucket.refusal.detail, "Glacier"));
    assert_null(strstr(bucket.refusal.detail, "message"));
}

static void zeroes_put(struct bucket *bucket, size_t size)
{
    OWN(bytes) struct bytes zeroes = {0};
    struct object_source source;
    struct view content;

    assert_ok(bytes_new(size, &zeroes));
    content = bytes_view(&zeroes);
    source = object_source_of_view(&content);
    *bucket->log = '\0';
    assert_ok(objects_put(bucket->objects, "f", &source, &(bool){false}, &bucket->refusal));
}

TEST(a_large_upload_gets_its_md5_once_the_server_demands_one)
{
    static const char demand[] = FAILURE("400", "InvalidRequest");
    OWN(bucket) struct bucket bucket = {0};

    bucket_open(&bucket, "", true,
                ANSWERS("403 No\n", "200 OK\n", "404 No\n", "200 OK\n", "404 No\n", demand,
                        "200 OK\n", "404 No\n", "200 OK\n"));
    zeroes_put(&bucket, 1);
    assert_string_equal(bucket.log, "HEAD /f signed,PUT /f signed k7iFrf4NoInN9jSQT9WfcQ==,");
    zeroes_put(&bucket, LARGE_SIZE);
    assert_string_equal(bucket.log, "HEAD /f signed,PUT /f signed,");
    zeroes_put(&bucket, LARGE_SIZE);
    assert_string_equal(bucket.log,
                        "HEAD /f signed,PUT /f signed,PUT /f signed uCtKuH5El2Akq8FKFnDawA==,");
    zeroes_put(&bucket, LARGE_SIZE);
    assert_string_equal(bucket.log, "HEAD /f signed,PUT /f signed uCtKuH5El2Akq8FKFnDawA==,");
}

static enum status sizes_add(void *argument, const struct object_entry *entry)
{
    *(uint64_t *)argument += entry->size;
    return STATUS_OK;
}

TEST(a_listing_can_be_visited_over_many_pages_and_beyond_the_limit_of_a_list)
{
    enum { PAGE_COUNT = 110, ENTRY_COUNT = 200 };
    OWN(writer) struct writer page = writer_new(1 << 20);
    const char *answers[PAGE_COUNT + 2] = {[PAGE_COUNT] = LISTING(ENTRY("d/last", "1"))};
    OWN(bucket) struct bucket bucket = {0};
    uint64_t total = 0;

    writer_format(&page, "200 OK\n<ListBucketResult><IsTruncated>true</IsTruncated>");
    for (unsigned i = 0; i < ENTRY_COUNT; i++) {
        writer_format(&page, ENTRY("d/%u", "2"), i);
    }
    writer_format(&page, "<NextContinuationToken>t</NextContinuationToken></ListBucketResult>");
    writer_u8(&page, 0);
    for (unsigned i = 0; i < PAGE_COUNT; i++) {
        answers[i] = (const char *)page.data;
    }
    bucket_open(&bucket, "", true, answers);
    assert_ok(objects_list(bucket.objects, "d",
                           &(struct object_list){.visit = sizes_add, .argument = &total},
                           &bucket.refusal));
    assert_int_equal(total, 2 * PAGE_COUNT * ENTRY_COUNT + 1);
}

static enum status versions_check(const char *rules)
{
    OWN(bucket) struct bucket bucket = {0};
    OWN(object_list) struct object_list list = {0};
    struct object_prefix prefix;
    enum status status;

    bucket_open(&bucket, "/vms", true,
                ANSWERS(FAILURE("404", "NoSuchKey"), LISTING(""), "200 OK\r\nx-amz-version-id: 1\n",
                        rules));
    assert_ok(objects_list(bucket.objects, "", &list, &bucket.refusal));
    assert_ok(objects_check_versions(bucket.objects, &prefix, &bucket.refusal));
    assert_ok(file_get(&bucket));
    status = objects_check_versions(bucket.objects, &prefix, &bucket.refusal);
    assert_string_equal(prefix.text, "vms/");
    return status;
}

TEST(a_versioned_bucket_needs_an_enabled_rule_for_all_older_versions_below_the_prefix)
{
    static const char *const useless[] = {
        FAILURE("404", "NoSuchLifecycleConfiguration"),
        RULE("Disabled", "", "NoncurrentVersionExpiration"),
        RULE("Enabled", "<Prefix>vms/web</Prefix>", "NoncurrentVersionExpiration"),
        RULE("Enabled", "<Tag></Tag>", "NoncurrentVersionExpiration"),
        RULE("Enabled", "", "Expiration"),
    };

    for (size_t i = 0; i < ARRAY_SIZE(useless); i++) {
        assert_status(versions_check(useless[i]), STATUS_NOT_FOUND);
    }
    assert_status(versions_check(FAILURE("403", "AccessDenied")), STATUS_REFUSED);
    assert_ok(versions_check(RULE("Enabled", "", "NoncurrentVersionExpiration")));
    assert_ok(versions_check(RULE("Enabled", "<Prefix>v</Prefix>", "NoncurrentVersionExpiration")));
}
