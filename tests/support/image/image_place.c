#include "tests/support/image/image_place.h"

#include "lib/base/text.h"
#include "lib/image/image_copy.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { AWAIT_STEP_US = 20000, AWAIT_STEPS_MAX = 6000 };

static const char *build_folder(void)
{
    return getenv("TOP_BUILDDIR") ?: ".";
}

bool place_shell(const struct place *place, const char *format, ...)
{
    char command[1024];
    const int length = snprintf(command, sizeof command, "cd %s && ", place->folder);
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(command + length, sizeof command - (size_t)length, format, arguments);
    va_end(arguments);
    return system(command) == 0;
}

void place_await(const struct place *place, const char *command)
{
    for (unsigned steps = 0; !place_shell(place, "%s", command); steps++) {
        assert_true(steps < AWAIT_STEPS_MAX);
        (void)usleep(AWAIT_STEP_US);
    }
}

static unsigned server_start(struct place *place, bool has_tls)
{
    char program[512], certificate[64], port[16] = "";
    int ends[2];

    (void)snprintf(program, sizeof program, "%s/tests/support/tools/image_server", build_folder());
    (void)snprintf(certificate, sizeof certificate, "%s/server.pem", place->folder);
    assert_int_equal(pipe2(ends, O_CLOEXEC), 0);
    place->servers[has_tls] = fork();
    if (place->servers[has_tls] == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        (void)dup2(ends[1], STDOUT_FILENO);
        (void)execl(program, program, place->folder, has_tls ? certificate : NULL, certificate,
                    (char *)NULL);
        _exit(1);
    }
    (void)close(ends[1]);
    assert_true(read(ends[0], port, sizeof port - 1) > 0);
    (void)close(ends[0]);
    return (unsigned)strtoul(port, NULL, 10);
}

void place_serve_tls(struct place *place)
{
    assert_true(place_shell(place, "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 "
                                   "-nodes -subj /CN=images -addext subjectAltName=IP:127.0.0.1 "
                                   "-keyout key.pem -out ca.pem 2>/dev/null && "
                                   "cat ca.pem key.pem >server.pem"));
    place->tls_port = server_start(place, true);
}

struct image_blob place_blob_add(const struct place *place, unsigned seed, size_t size)
{
    uint8_t *content = malloc(size);
    struct image_blob blob;
    char path[128];
    FILE *file;

    assert_non_null(content);
    for (size_t i = 0; i < size; i++) {
        content[i] = (uint8_t)(rand_r(&seed) >> 8);
    }
    blob = (struct image_blob){sha256((struct view){content, size}), size};
    (void)snprintf(path, sizeof path, "%s/%s", place->folder, hex_digest(&blob.digest).text);
    file = fopen(path, "we");
    assert_non_null(file);
    assert_int_equal(fwrite(content, 1, size, file), size);
    assert_int_equal(fclose(file), 0);
    free(content);
    return blob;
}

void place_reopen(struct place *place)
{
    image_cache_close(TAKE(place->cache));
    assert_ok(image_cache_open(&place->config, &place->cache));
}

int place_open(void **state)
{
    struct place *place = calloc(1, sizeof *place);

    assert_non_null(place);
    strcpy(place->folder, "/tmp/tccp-place-XXXXXX");
    assert_non_null(mkdtemp(place->folder));
    (void)snprintf(place->cache_folder, sizeof place->cache_folder, "%s/cache", place->folder);
    (void)snprintf(place->program, sizeof place->program, "%s/nodeagent/tccp-fetch",
                   build_folder());
    place->blob = place_blob_add(place, 0, PLACE_BLOB_SIZE);
    assert_true(
        place_shell(place, ": >requests && ln %s blob", hex_digest(&place->blob.digest).text));
    place->port = server_start(place, false);
    place->config = (struct image_cache_config){
        .folder = place->cache_folder,
        .size_max = 64 << 20,
        .download = {.program = place->program, .networks = "127.0.0.1", .patience_s = 3600},
    };
    place_reopen(place);
    *state = place;
    return 0;
}

int place_close(void **state)
{
    struct place *place = *state;

    image_cache_close(place->cache);
    for (size_t i = 0; i < ARRAY_SIZE(place->servers); i++) {
        if (place->servers[i] > 0) {
            (void)kill(place->servers[i], SIGKILL);
            (void)waitpid(place->servers[i], NULL, 0);
        }
    }
    assert_true(place_shell(place, "rm -rf %s", place->folder));
    free(place);
    return 0;
}

struct place_text place_url(const struct place *place, const char *way)
{
    struct place_text url;

    (void)snprintf(url.text, sizeof url.text, "http://127.0.0.1:%u/%s", place->port, way);
    return url;
}

struct place_text place_requests(const struct place *place)
{
    struct place_text requests = {""};
    char path[64];
    int fd;

    (void)snprintf(path, sizeof path, "%s/requests", place->folder);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    assert_true(read(fd, requests.text, sizeof requests.text - 1) >= 0);
    (void)close(fd);
    for (char *end; (end = strchr(requests.text, '\n'));) {
        *end = ',';
    }
    return requests;
}

struct blob_request place_request(const struct place *place, const char *location)
{
    return (struct blob_request){&place->blob, view_string("the image's key"), location, NULL,
                                 NULL};
}

enum status place_get(const struct place *place, struct blob_request request,
                      struct refusal *ret_refusal)
{
    struct image_blob seen;
    int fd;

    TRY(image_cache_get(place->cache, &request, &fd, ret_refusal));
    assert_int_equal(fcntl(fd, F_GETFL) & (O_ACCMODE | O_NONBLOCK), O_RDONLY);
    assert_ok(image_digest(fd, &seen.digest, &seen.size));
    assert_true(digest_equal(&seen.digest, &request.blob->digest));
    (void)close(fd);
    return STATUS_OK;
}

void place_expect_blob(const struct place *place, const char *location)
{
    struct refusal refusal;
    const enum status status = place_get(place, place_request(place, location), &refusal);

    if (status != STATUS_OK) {
        fail_msg("%s: %s: %s", location, status_text(status), refusal.detail);
    }
}

void place_expect_refusal(const struct place *place, const char *location, enum refusal_code code,
                          const char *words)
{
    struct refusal refusal;

    assert_refused(place_get(place, place_request(place, location), &refusal), refusal, code);
    if (!strstr(refusal.detail, words)) {
        fail_msg("%s: \"%s\" lacks \"%s\"", location, refusal.detail, words);
    }
}
