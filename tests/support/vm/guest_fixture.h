/* On top of core_fixture.h: networks, quotas, and VMs of guest version 2. */
#ifndef TCCP_TESTS_SUPPORT_GUEST_FIXTURE_H
#define TCCP_TESTS_SUPPORT_GUEST_FIXTURE_H

#include "tests/support/cluster/core_fixture.h"

enum { FIXTURE_ALICE = 3000, FIXTURE_BOB, FIXTURE_CAROL }; /* keys of customers */
#define FIXTURE_DISK_SIZE (UINT64_C(1) << 30)

/* fixture_start(), with all nodes registered, and then: */
void fixture_start_guests(struct fixture *fixture, unsigned nodes);
/* The latest level; the customers alice, bob and carol; the network "lan", which gives out
 * 10.9.0.2 to 10.9.0.6; and fixture_host() of each registered node. */
void fixture_add_guests(struct fixture *fixture);

/* It runs guests of version 2 up to CPU_V3, with all firmwares and second disks, and has "lan" and
 * "dmz". */
struct command fixture_host(const struct fixture *fixture, unsigned node);
/* A range of either family, or ""; a gateway, or "". */
struct command fixture_network(const struct fixture *fixture, const char *name, const char *range,
                               const char *gateway);
/* customer: a key, or 0 for the default. */
struct command fixture_quota(const struct fixture *fixture, uint64_t customer,
                             enum quota_bound bound, uint64_t most);
/* Alice's, with a card on "lan". */
struct command fixture_guest_launch(const struct fixture *fixture, unsigned vm, unsigned node);

/* The same with a disk that lasts; it lies in the node's shared folder, if that has one. */
struct command fixture_lasting_launch(const struct fixture *fixture, unsigned vm, unsigned node);
/* fixture_host() with a shared folder, or "", and so many bytes for local disks. */
struct command fixture_storage(const struct fixture *fixture, unsigned node, const char *storage,
                               uint64_t disk_space);
/* After so many writes; the chain follows from their number. */
struct disk_state fixture_disk_state(uint64_t writer, uint64_t sequence, bool closed);
/* Alice's about the snapshot of this name; or that node's about the wanted one, or the present
 * bound. */
struct command fixture_snapshot_command(const struct fixture *fixture, enum command_kind kind,
                                        unsigned vm, unsigned node, const char *name);

/* Alice's, for daily backups in the image store; or the leader's, about the attempt under way or
 * the next backup to be removed. */
struct command fixture_backup_command(const struct fixture *fixture, enum command_kind kind,
                                      unsigned vm);
/* The node reports that it restores backups in place. */
void fixture_allow_in_place(struct fixture *fixture, unsigned node);
/* Alice's request to restore all disks to their first write, the leader's report of its success, or
 * the leader's command a week later. */
struct command fixture_in_place_command(const struct fixture *fixture, enum command_kind kind,
                                        unsigned vm);
struct digest fixture_disk_id(unsigned disk);
const struct disk *fixture_second_disk(const struct fixture *fixture, unsigned disk);
/* Alice's about this second disk, which is named "disk-N" and has FIXTURE_DISK_SIZE; or that
 * node's, at the disk's generation. */
struct command fixture_disk_command(const struct fixture *fixture, enum command_kind kind,
                                    unsigned vm, unsigned node, unsigned disk);
/* The launch makes such a disk, from a backup. */
struct new_disk *fixture_add_to_launch(struct command *launch, unsigned disk);
/* Of each of the VM's second disks, the remembered state. */
struct second_disk_states fixture_second_states(const struct vm *vm, bool closed);

/* A manifest gives the node's name to a new host, which registers. Returns the number that stands
 * for that host in other calls. */
unsigned fixture_replace(struct fixture *fixture, unsigned node);

/* The node reports the latest VM format, and otherwise what it reported before. */
void fixture_upgrade(struct fixture *fixture, unsigned node);
/* The first owner's next policy change, with all settings as they are. */
struct command fixture_policy_change(const struct vm *vm);

/* Alice's next list of this VM or disk, with these roles for alice, bob and carol. It has no real
 * signature, and is valid until the next call. */
struct command fixture_owners_change(const struct disk *disk, const enum owner_role roles[3]);
/* The command is accepted. */
void fixture_must(struct fixture *fixture, struct command command);
/* The verdict's name. */
const char *fixture_try(struct fixture *fixture, struct command command);
/* The same, as this key asks for it. */
const char *fixture_try_as(struct fixture *fixture, uint64_t actor, struct command command);
/* Of one that is launching, until it runs; of one that runs, until it is deleted. */
void fixture_bring_up(struct fixture *fixture, unsigned vm);
void fixture_delete(struct fixture *fixture, unsigned vm);
/* The registry is replaced by what its snapshot restores, whose snapshot is the same. */
void fixture_restore(struct fixture *fixture);

/* The firewalls, reboots and snapshots of the fixture's commands are numbered from above this,
 * because of the date of those commands. */
#define FIXTURE_NUMBER_FLOOR (UINT64_C(1500000000) * 128 - 192)

#endif
