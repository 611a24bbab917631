#include "bench/ceph_disks.h"

#include "lib/base/text.h"
#include "lib/crypto/entropy.h"
#include "nodeagent/pool/ceph_pool.h"
#include "tests/support/base/test.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

static struct hex_digest name_draw(void)
{
    struct digest id;

    entropy_fill(&id, sizeof id);
    return hex_digest(&id);
}

static void image_pass(struct ceph_pool *pool, int ret_files[STORE_FILE_COUNT])
{
    OWN(pool_session) struct pool_session *session = NULL;
    const struct hex_digest name = name_draw();
    struct pool_call call = {.kind = POOL_REQUEST_CREATE, .name = name.text};

    assert_ok(pool_session_begin(pool, &session, NULL));
    assert_int_equal(pool_session_call(session, call), 0);
    call.kind = POOL_REQUEST_OPEN;
    assert_int_equal(pool_session_call(session, call), 0);
    assert_int_equal(pool_session_pass(session, ret_files), 0);
}

void ceph_disk_link(int ret_files[STORE_FILE_COUNT])
{
    char key_path[PATH_MAX], program[PATH_MAX];
    struct pool_settings settings = {.pool = "tccp", .user = "tccp", .key_path = key_path};
    struct ceph_pool *pool;

    (void)snprintf(key_path, sizeof key_path, "%s/tccp.key", getenv("BENCH_CEPH"));
    (void)snprintf(program, sizeof program, "%s/nodeagent/" POOL_PROGRAM, getenv("TOP_BUILDDIR"));
    (void)snprintf(settings.monitors, sizeof settings.monitors, "%s", getenv("BENCH_MONITOR"));
    pool = ceph_pool_new(&settings, "shared", program);
    image_pass(pool, ret_files);
    ceph_pool_free(pool);
}

struct blockdev_options ceph_disk_for_qemu(uint64_t size, const char *passphrase)
{
    const char *directory = getenv("BENCH_CEPH"), *file = passphrase ? "file." : "";
    const struct hex_digest name = name_draw();
    struct blockdev_options options;
    char command[PATH_MAX];

    (void)snprintf(command, sizeof command,
                   "qemu-img create -q --object secret,id=key,data=%s -f %s "
                   "'rbd:tccp/%s:conf=%s/ceph.conf' %" PRIu64,
                   passphrase ?: "none", passphrase ? "luks -o key-secret=key,iter-time=10" : "raw",
                   name.text, directory, size);
    /* NOLINTNEXTLINE(cert-env33-c): the command consists of this benchmark's own words. */
    assert_int_equal(system(command), 0);
    (void)snprintf(options.text, sizeof options.text,
                   "%scache.direct=on,%sdriver=rbd,%spool=tccp,%simage=%s,%sconf=%s/ceph.conf",
                   passphrase ? "driver=luks,key-secret=key," : "", file, file, file, name.text,
                   file, directory);
    return options;
}
