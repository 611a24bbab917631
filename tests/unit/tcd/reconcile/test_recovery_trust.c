/* Whom the leader trusts with the history of a lost epoch, and with the nodes' login. */
#include "tests/support/base/test.h"
#include "tests/support/cluster/leader_fixture.h"
#include "tests/support/vm/guest_fixture.h"

#include "lib/daemon/file.h"
#include "lib/perimeter/recovery.h"
#include "tcd/keys/lost_signer.h"
#include "tcd/reconcile/image/download_waits.h"

#include <stdlib.h>
#include <unistd.h>

enum { BUSY, IDLE, NODE_COUNT };

static struct fixture core;
static struct leader leader;
static unsigned sent_count;

static enum status on_send(UNUSED uint64_t registration, UNUSED Tccp__NodeMessageKind kind,
                           struct view payload)
{
    sent_count += view_contains(payload, "the-secret");
    return STATUS_OK;
}

static int start(UNUSED void **state)
{
    fixture_start_guests(&core, NODE_COUNT);
    leader_start(&leader, &core, (struct leader_hooks){.send = on_send});
    return 0;
}

static int stop(UNUSED void **state)
{
    leader_stop(&leader);
    return 0;
}

TESTS_HAVE(.before_each = start, .after_each = stop);

static bool trusts_lost_key(bool lost_was_closed)
{
    const struct recovery order = {
        .lost_epoch = 2, .lost_tc_sign.id = {{1}}, .lost_was_closed = lost_was_closed};
    struct bundle bundle = {0};
    struct in_force kept = {.bundle = &bundle};
    struct digest signer;

    leader.consensus.kept = &kept;
    signer = lost_signer_of_history(&leader.consensus, &order);
    leader.consensus.kept = NULL;
    return !digest_is_zero(&signer);
}

TEST(members_that_may_be_closed_trust_no_key_that_an_ordinary_member_has_had)
{
    struct perimeter *perimeter = editable(registry_perimeter(core.registry));

    assert_true(trusts_lost_key(false));
    perimeter->handover_era = 1;
    perimeter->development = false;
    assert_false(trusts_lost_key(false));
    assert_true(trusts_lost_key(true));
    perimeter->handover_era = 0;
}

static bool gets_login(struct download_waits *waits, unsigned node)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    report.asks_for_store = true;
    sent_count = 0;
    download_waits_receive(waits, NULL, fixture_node(&core, node), &report);
    return sent_count > 0;
}

TEST(only_a_good_node_that_has_a_vm_gets_the_login_to_the_store)
{
    static const struct image_store store = {.url = "https://store.example"};
    char directory[] = "/tmp/tccp-logins-XXXXXX", path[64];
    struct download_waits *waits;

    assert_non_null(mkdtemp(directory));
    (void)snprintf(path, sizeof path, "%s/nodes", directory);
    assert_ok(file_replace(path, view_string("exports:the-secret\n")));
    waits = download_waits_new(leader.reconciler->context,
                               (struct store_logins){&store, directory, "tc1"});
    fixture_must(&core, fixture_lasting_launch(&core, 1, BUSY));
    assert_true(gets_login(waits, BUSY));
    assert_false(gets_login(waits, IDLE));
    fixture_must(&core, fixture_node_command(&core, COMMAND_NODE_REVOKED, BUSY));
    assert_false(gets_login(waits, BUSY));
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(directory), 0);
}
