/* The configuration of a node's agent (docs/man/nodeagent.conf.5). */
#ifndef TCCP_NODEAGENT_CONFIG_H
#define TCCP_NODEAGENT_CONFIG_H

#include "lib/base/net/reach.h"

#include "lib/base/log.h"
#include "lib/base/sha256.h"
#include "lib/daemon/config_file.h"
#include "lib/perimeter/memory.h"
#include "nodeagent/pool/pool_settings.h"

enum { COORDINATOR_COUNT_MAX = 16 };

struct nodeagent_config {
    struct config_file *file; /* owns the strings */
    struct digest perimeter_id;
    uint64_t epoch_min;
    struct succession_pin succession_pin;
    const char *volume_pin_path;                     /* NULL on an ordinary node */
    const char *coordinators[COORDINATOR_COUNT_MAX]; /* host:port */
    size_t coordinator_count;
    const char *state_directory;
    const char *shared_directory;         /* absolute; NULL: it shares no folder */
    const char *storage_name;             /* of that folder, the same on all nodes that share it */
    struct pool_settings ceph;            /* instead of the shared folder */
    const char *disk_directory;           /* absolute; NULL: in the state directory */
    uint64_t disk_space;                  /* bytes for lasting disks there; 0: not counted */
    const char *export_directory;         /* absolute; NULL: it hands out no snapshots */
    const char *migration_address;        /* host:port to take migrations on; NULL: takes none */
    uint64_t image_cache_size;            /* bytes */
    char image_networks[REACH_TEXT_SIZE]; /* for reach_parse() */
    const char *image_ca_path;            /* absolute; NULL: the system's CAs */
    unsigned image_patience_s;
    bool requires_verity;
    bool records_tenants;
    const char *tcti;
    const char *ek_certificate_path; /* "": none */
    const char *event_log_path, *ima_log_path;
    bool
        development; /* starts without locked memory; registers so only where the manifest agrees */
    enum log_level log_level;
};

/* ret_error (CONFIG_ERROR_SIZE characters): one line, "path:line: what is wrong". */
WARN_UNUSED enum status nodeagent_config_read(const char *path, struct nodeagent_config *ret_config,
                                              char *ret_error);
/* The same of bytes that were read already; errors call them `name`. */
WARN_UNUSED enum status nodeagent_config_parse(const char *name, struct view text,
                                               struct nodeagent_config *ret_config,
                                               char *ret_error);
void nodeagent_config_free(struct nodeagent_config *config);
DEFINE_OWN_VALUE(nodeagent_config, nodeagent_config_free)

#endif
