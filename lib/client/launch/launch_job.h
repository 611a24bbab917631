/*
 * Prepares a launch without the coordinator. launch.h carries it out.
 *
 * Invariants:
 * - Whatever a launch sends comes from the job's specification.
 * - A repeated launch has the specification of its record, apart from unsigned settings that the
 *   caller names. The caller is warned of any other that it names, and of an incomplete record.
 */
#ifndef TCCP_CLIENT_LAUNCH_JOB_H
#define TCCP_CLIENT_LAUNCH_JOB_H

#include "lib/client/base/launch_record.h"
#include "lib/client/image/image_trust.h"
#include "lib/client/launch/fence_defaults.h"
#include "lib/client/launch/host_choice.h"
#include "lib/client/session/session.h"
#include "lib/client/vm/vm_proof.h"
#include "lib/protocol/vm/vm_spec.h"

/* An image or a backup, with its key. */
struct launch_source {
    struct image_folder image;
    struct secret key;
    const char *key_file; /* NULL: vm.key in the image's directory */
    enum image_protection protection;
    uint64_t disk_size; /* bytes; 0 if the disk is not in the directory */
    bool is_backup;
    bool is_pending;         /* It is not sealed yet, so nothing is known of its disk or kernel. */
    struct backup_info info; /* not verified yet */
    struct vm_spec spec;     /* what a VM inherits from it */
};
void launch_source_free(struct launch_source *source);
DEFINE_OWN_VALUE(launch_source, launch_source_free)

/* *source starts with only key_file and is_backup, and must be freed in either case. */
enum exit_code launch_source_open(const struct client_context *client, const char *directory,
                                  struct launch_source *source);

/* What decides on a key share, besides the specification and the source (launch_share.h). */
struct share_wish {
    bool is_declined; /* --no-share */
    bool context_demands;
    const char *context_key_file; /* the service's public key; NULL: this machine's service */
};

struct vm_launch_request {
    struct vm_spec spec;   /* that of the source, with the caller's changes */
    uint32_t named_fields; /* a bit for each row of vm_fields[] that the caller has set */
    bool names_restart;    /* Otherwise a VM may restart if its disk is persistent. */
    bool names_private_network;
    struct fence_gaps fence_gaps;
    bool allows_ordinary_hosts;
    bool context_needs_host_profile;
    bool context_is_from_join; /* A disk is then ephemeral only on request. */
    enum profile_demand proof_demand;
    struct share_wish share;
    bool is_repeat;       /* Sends the launch that is recorded under the VM's name. */
    bool is_declared;     /* The caller compares the VM of this name with a file afterwards. */
    const char *node;     /* NULL: the coordinator chooses */
    const char *location; /* a URL or an absolute path; NULL: the image store or the directory */
    uint64_t validity_s;  /* of the ticket; 0: a day */

    /* For a VM that is to get data disks before its first boot. They need command level 8. */
    bool stays_stopped;
    uint64_t later_disk_size; /* bytes */
    bool needs_local_disk;    /* One of those disks is local. */

    /* For the successor of a rekey: the VM that it replaces, and the generation of its export. */
    struct digest predecessor;
    uint64_t exported_generation;

    /* For an image that another identity has signed (image_trust.h). */
    const char *signed_by;
};
_Static_assert(VM_FIELD_COUNT_MAX <= 32, "named_fields has a bit for each row");

struct launch_job {
    /* The caller sets these three, which must outlive the job. */
    const struct client_context *client;
    const struct launch_source *source;
    const struct vm_launch_request *request;

    struct phrase repair_command; /* If set, the launch is marked (unfinished_launch.h). */

    /* The result of a launch. */
    char record_path[IMAGE_PATH_SIZE];
    struct launch_record record;
    struct secret key; /* K_VM */
    uint64_t audit_leaf, revision;

    /* The record of an earlier VM of this name, from another image that the library holds. */
    char former_record_path[IMAGE_PATH_SIZE];

    struct vm_spec spec;
    struct secret network_key;      /* empty if the VM gets none (network_key.h) */
    struct launch_request recorded; /* of a repeated launch; `spec` points into it */
    char location[REQUEST_LOCATION_LENGTH_MAX + 1];
    bool has_first_format;
    bool needs_local_disk; /* for the request's sake, or for that of the default of --after */
    struct launch_facts host_facts;
    enum host_choice hosts;
    struct client_session *session;
    struct bundle *bundle;
};
void launch_job_free(struct launch_job *launch);
DEFINE_OWN_VALUE(launch_job, launch_job_free)

/* Checks the request against the source's files, and loads the record of a repeated launch. */
enum exit_code launch_job_prepare(struct launch_job *launch);
/* Only the checks that need no files, for a backup that does not exist yet. */
enum exit_code launch_job_resolve(struct launch_job *launch);

#endif
