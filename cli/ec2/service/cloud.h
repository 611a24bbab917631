/*
 * One thread's connection to the coordinator, and what it has listed.
 *
 * Invariants:
 * - A list that cannot be fetched is the error Unavailable, and never an empty list.
 * - Anybody can name the customer as an owner of a VM or a disk. A name therefore finds only a VM
 *   whose first owner is the customer, or a disk whose first owner is a member. A record that has
 *   the id of its VM or disk finds it only by that.
 */
#ifndef TCCP_CLI_EC2_CLOUD_H
#define TCCP_CLI_EC2_CLOUD_H

#include "cli/ec2/service/site.h"

#include "lib/client/vm/vm_owner.h"

/* Set the first two members. It must not move after its first use. */
struct ec2_cloud {
    const struct ec2_site *site;
    struct ec2_error *error;
    struct cli cli;
    struct client_failure failure;
    struct client_session *session;
    Tccp__AdminResponse *vms, *disks, *networks;
};
void ec2_cloud_close(struct ec2_cloud *cloud);
DEFINE_OWN_VALUE(ec2_cloud, ec2_cloud_close)

/* For calls that need no coordinator. Their failures are kept for ec2_cloud_check(). */
const struct cli *ec2_cloud_cli(struct ec2_cloud *cloud);
/* Turns the result of the client library into EC2's error. */
WARN_UNUSED enum status ec2_cloud_check(struct ec2_cloud *cloud, enum exit_code result);
/* The same for a question, each of whose failures is the error Unavailable. */
WARN_UNUSED enum status ec2_cloud_check_read(struct ec2_cloud *cloud, enum exit_code result);

/* Opens the session if necessary, and restarts its timeout. */
WARN_UNUSED enum status ec2_cloud_connect(struct ec2_cloud *cloud);
/* Connects, and waits while the key has as many connections as the coordinator allows. A member
 * that does not know the request is no failure. */
WARN_UNUSED enum status ec2_cloud_ask_first(struct ec2_cloud *cloud, const char *what,
                                            Tccp__AdminRequest *request,
                                            Tccp__AdminResponse **ret_response);
/* Each of these connects, and replaces an earlier list.
 * With an instance, only that instance's VM is listed. */
WARN_UNUSED enum status ec2_cloud_list_vms(struct ec2_cloud *cloud,
                                           const Tccp__Ec2Record *instance);
WARN_UNUSED enum status ec2_cloud_list_disks(struct ec2_cloud *cloud);
WARN_UNUSED enum status ec2_cloud_list_networks(struct ec2_cloud *cloud);

/* These search the lists, and return NULL if there is none. */
const Tccp__VmStatus *ec2_cloud_vm(const struct ec2_cloud *cloud, const Tccp__Ec2Record *instance);
/* The same, but if the instance has no VM yet, an own VM of its name that is not authenticated. */
const Tccp__VmStatus *ec2_cloud_candidate(const struct ec2_cloud *cloud,
                                          const Tccp__Ec2Record *instance);
const Tccp__LastingDisk *ec2_cloud_disk(const struct ec2_cloud *cloud,
                                        const Tccp__Ec2Records *records, const char *volume_id);

bool ec2_cloud_is_own(const struct ec2_cloud *cloud, ProtobufCBinaryData first_owner);
/* How the client library is told which VM or disk is meant. */
struct hex_digest ec2_cloud_word(ProtobufCBinaryData id);
/* Authenticates a listed VM. *owned starts as zeroes, and must be freed in either case. */
WARN_UNUSED enum status ec2_cloud_open_vm(struct ec2_cloud *cloud, const Tccp__VmStatus *vm,
                                          struct owned_vm *owned);

#endif
