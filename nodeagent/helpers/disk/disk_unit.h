/*
 * One of the disks that a tccp-disk serves: its files, its store, its copy and QEMU's connections
 * to it. Nothing in it is shared with another.
 */
#ifndef TCCP_NODEAGENT_DISK_UNIT_H
#define TCCP_NODEAGENT_DISK_UNIT_H

#include "nodeagent/disk/disk_control.h"

/* What a unit waits for: QEMU's sockets for the disk and the variables, tccp-tpm's, its files,
 * its saved memory and its copy. */
enum { DISK_UNIT_END_COUNT = 6 };

struct disk_unit;
struct pollfd;

struct disk_unit_config {
    const char *name; /* its fields in the log; is copied */
    /* Of the first disk of a VM with UEFI; else -1 and empty. */
    int variables_fd;
    struct view initial_variables;
    int tpm_fd; /* the socket to tccp-tpm, or -1; DISK_REQUEST_TPM takes it */
};
enum { DISK_UNIT_NAME_SIZE = 128 }; /* characters, with the NUL */

/* Takes the setup's descriptors and that of the variables when it succeeds. Fills in the reply's
 * state and refusal, whatever it returns. */
WARN_UNUSED enum status disk_unit_new(const struct disk_unit_config *config,
                                      const struct disk_request *setup,
                                      const int fds[DISK_SETUP_FD_COUNT],
                                      struct disk_unit **ret_unit, struct disk_reply *reply);
/* Flushes first, as a drive does when the machine is switched off, and says how that went. */
WARN_UNUSED enum status disk_unit_end(struct disk_unit *unit);

/* Any request but a setup, a list, a drop and a cut of all. Takes the descriptors when it succeeds.
 */
WARN_UNUSED enum status disk_unit_do(struct disk_unit *unit, const struct disk_request *request,
                                     const int *fds, struct disk_reply *reply);
/* These two end its copy if that is in step, and keep the state for the answer to a cut. Between
 * them only the cuts of other disks may come. The second is due even if the first fails. */
WARN_UNUSED enum status disk_unit_cut_begin(struct disk_unit *unit);
WARN_UNUSED enum status disk_unit_cut_end(struct disk_unit *unit);
/* The answer to its release waits for the disk to arrive. */
bool disk_unit_is_releasing(const struct disk_unit *unit);
/* Fills in what every reply tells: the copy and the problem. */
void disk_unit_tell(struct disk_unit *unit, struct disk_reply *reply);
/* A sync has failed, or the link to its pool is lost. */
bool disk_unit_is_broken(const struct disk_unit *unit);

/* Hands the drive what has gathered. What poll() is to wait for then, and its timeout. */
int disk_unit_watch(struct disk_unit *unit, struct pollfd *ret_ends);
/* A bounded part of its work, after poll(). */
void disk_unit_step(struct disk_unit *unit, const struct pollfd *ends);

#endif
