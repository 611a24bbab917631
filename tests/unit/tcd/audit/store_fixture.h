/* An audit store in a temporary directory. */
#ifndef TCCP_TESTS_STORE_FIXTURE_H
#define TCCP_TESTS_STORE_FIXTURE_H

#include "lib/base/descriptor.h"
#include "tcd/audit/audit_store.h"
#include "tests/support/base/test.h"

#include <stdlib.h>

struct stored {
    char path[32];
    int directory;
    struct audit_store *store;
};

static inline struct stored stored_new(void)
{
    struct stored stored = {.path = "/tmp/tccp-audit-XXXXXX"};

    assert_non_null(mkdtemp(stored.path));
    stored.directory = open(stored.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    assert_ok(audit_store_open(stored.path, &stored.store));
    return stored;
}

static inline void stored_free(struct stored *stored)
{
    audit_store_free(stored->store);
    assert_int_equal(unlinkat(stored->directory, "entries", 0), 0);
    assert_int_equal(unlinkat(stored->directory, "tree", 0), 0);
    assert_int_equal(rmdir(stored->path), 0);
    fd_close(&stored->directory);
}
DEFINE_OWN_VALUE(stored, stored_free)

/* A slice of the present log, which must exist. */
static inline struct bytes stored_slice(const struct stored *stored, uint64_t first, uint64_t end)
{
    const struct audit_tree tree = audit_store_tree(stored->store);
    struct bytes slice = {0};
    uint64_t next = 0;

    assert_ok(audit_store_read(stored->store, &tree, first, end, &slice, &next));
    assert_int_equal(next, end);
    return slice;
}

#endif
