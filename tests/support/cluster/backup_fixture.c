#include "tests/support/cluster/backup_fixture.h"

#include "lib/base/protobuf.h"
#include "lib/transport/timer.h"

#include <stdlib.h>
#include <unistd.h>

static const struct backup_member *member_of(const struct consensus *consensus)
{
    return (const struct backup_member *)consensus;
}

static const struct registry *call_registry(const struct consensus *consensus)
{
    return member_of(consensus)->fixture->registry;
}

static struct in_force *call_in_force(const struct consensus *consensus)
{
    return member_of(consensus)->in_force;
}

static uint64_t call_leader(const struct consensus *consensus)
{
    return consensus->raft_id;
}

static void call_statistics(const struct consensus *consensus,
                            struct replica_statistics *ret_statistics)
{
    *ret_statistics = (struct replica_statistics){.disk_free = member_of(consensus)->disk_free};
}

static struct bytes endorsement_make(const struct perimeter_test *perimeter,
                                     const struct authority *authority, uint64_t until_s)
{
    struct endorsement endorsement = {.perimeter_id = perimeter->root.id,
                                      .epoch = authority_scope(authority)->epoch,
                                      .not_before_s = until_s - ENDORSEMENT_VALIDITY_MAX_S,
                                      .not_after_s = until_s};
    OWN(bytes) struct bytes document = {0};

    ASSERT(endorsement_read_keys(protobuf_data(authority_tc_sign_public(authority)),
                                 protobuf_data(authority_tc_kem_point(authority)), &endorsement,
                                 NULL) == STATUS_OK);
    ASSERT(endorsement_build(&endorsement, &document) == STATUS_OK);
    return perimeter_test_sign(perimeter, DOCUMENT_ENDORSEMENT, endorsement.epoch,
                               bytes_view(&document), 3);
}

struct in_force *backup_member_documents(const struct backup_member *member, uint64_t version,
                                         uint64_t endorsed_until_s)
{
    return backup_documents_of(member->perimeter, member->keyring.authority, version,
                               endorsed_until_s);
}

struct in_force *backup_documents_of(const struct perimeter_test *perimeter,
                                     const struct authority *authority, uint64_t version,
                                     uint64_t endorsed_until_s)
{
    const uint64_t epoch = authority_scope(authority)->epoch;
    OWN(bytes) struct bytes document = perimeter_test_manifest(perimeter, version, epoch);
    OWN(bytes)
    struct bytes endorsement = endorsement_make(perimeter, authority, endorsed_until_s),
                 manifest = {0};
    struct in_force *in_force;

    manifest = perimeter_test_sign(perimeter, DOCUMENT_MANIFEST, epoch, bytes_view(&document), 3);
    ASSERT(in_force_new(&(struct in_force_documents){.root = bytes_view(&perimeter->root_bytes),
                                                     .manifest = bytes_view(&manifest),
                                                     .endorsement = bytes_view(&endorsement)},
                        &perimeter->root.id, PERIMETER_TEST_NOW_S, &in_force, NULL) == STATUS_OK);
    return in_force;
}

static uint64_t member_join(struct fixture *fixture)
{
    const struct member_entry *entry = registry_member_entry(fixture->registry, "tc-1");
    struct command joined = fixture_command(fixture, COMMAND_MEMBER_JOINED);

    joined.time_s = PERIMETER_TEST_NOW_S;
    joined.rests.policy = registry_perimeter(fixture->registry)->member_policy;
    joined.member_joined.name = entry->name;
    joined.member_joined.ek_name = entry->ek_name;
    joined.member_joined.ak_name = entry->ak_name;
    joined.member_joined.key = fixture_digest("backup member", 0);
    ASSERT(fixture_do(fixture, &joined) == REFUSAL_NONE);
    return registry_member_by_name(fixture->registry, "tc-1")->raft_id;
}

void backup_member_start(struct backup_member *member, struct fixture *fixture)
{
    static const struct consensus_calls calls = {.registry = call_registry,
                                                 .in_force = call_in_force,
                                                 .leader = call_leader,
                                                 .statistics = call_statistics};
    const struct digest seed = fixture_digest("seed", 0);

    *member =
        (struct backup_member){.consensus = {.calls = &calls, .raft_id = member_join(fixture)},
                               .fixture = fixture,
                               .perimeter = perimeter_test_new(),
                               .disk_free = UINT64_MAX,
                               .directory = "/var/tmp/tccp-backup-XXXXXX"};
    ASSERT(mkdtemp(member->directory) && uv_loop_init(&member->loop) == 0);
    (void)snprintf(member->path, sizeof member->path, "%s/backup", member->directory);
    ASSERT(authority_create(&(struct scope){member->perimeter->root.id, 1}, digest_view(&seed),
                            &member->keyring.authority) == STATUS_OK);
    member->in_force = backup_member_documents(member, 2, PERIMETER_TEST_NOW_S);
    member->consensus.kept = in_force_hold(member->in_force);
    ASSERT(backups_open(&(struct backups_config){.loop = &member->loop,
                                                 .consensus = &member->consensus,
                                                 .keyring = &member->keyring,
                                                 .state_directory = member->directory,
                                                 .member = "tc1"},
                        &member->backups) == STATUS_OK);
}

void backup_member_stop(struct backup_member *member)
{
    backups_close(member->backups);
    (void)uv_run(&member->loop, UV_RUN_DEFAULT);
    (void)unlink(member->path);
    ASSERT(uv_loop_close(&member->loop) == 0 && rmdir(member->directory) == 0);
    in_force_release(member->in_force);
    in_force_release(member->consensus.kept);
    authority_free(member->keyring.authority);
    perimeter_test_free(member->perimeter);
}

enum status backup_member_write(struct backup_member *member, struct stored_backup *ret_stored,
                                struct refusal *ret_refusal)
{
    const uint64_t revision = registry_revision(member->fixture->registry);
    enum status status = backups_demand(member->backups, revision, ret_stored, ret_refusal);

    while (status == STATUS_BUSY) {
        backups_tick(member->backups, time_boot_ms());
        status = backups_demand(member->backups, revision, ret_stored, ret_refusal);
        if (status == STATUS_BUSY) {
            (void)uv_run(&member->loop, UV_RUN_ONCE);
        }
    }
    return status;
}
