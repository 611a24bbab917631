/*
 * A boot disk or a data disk as the coordinator lists it. The response describes the two kinds in
 * different fields, and this file gives both one form. It points into the response. Pure.
 */
#ifndef TCCP_CLIENT_LISTED_DISK_H
#define TCCP_CLIENT_LISTED_DISK_H

#include "lib/client/base/context.h"
#include "lib/client/base/name_list.h"

#include "proto/admin.pb-c.h"

struct listed_disk {
    const Tccp__VmStatus *vm;        /* NULL: it was listed without its VM */
    const Tccp__LastingDisk *status; /* never NULL; empty where the answer has none */
    const char *name;                /* "": it is the boot disk */
    const char *condition, *problem;
    uint64_t size, copied_size, copy_size; /* bytes */
};

/* A VM's disks are numbered from 0, which is its boot disk. */
enum { LISTED_BOOT_DISK = 0 };
size_t listed_disk_count(const Tccp__VmStatus *vm);
struct listed_disk listed_disk_at(const Tccp__VmStatus *vm, size_t index);
/* A data disk that was listed without its VM. */
struct listed_disk listed_disk_alone(const Tccp__LastingDisk *status);
/* name: "" for the boot disk. False: the VM has no such disk. */
bool listed_disk_named(const Tccp__VmStatus *vm, const char *name, struct listed_disk *ret_disk);
/* The same disk in a later answer. False: the VM has it no more. */
bool listed_disk_again(const struct listed_disk *disk, const Tccp__VmStatus *vm,
                       struct listed_disk *ret_disk);
/* The one that the VM's disk_condition is about. */
struct listed_disk listed_disk_remarked(const Tccp__VmStatus *vm);

/* For people, of a disk that was listed with its VM. */

/* "the disk of web", "the disk data of web". */
struct phrase listed_disk_title(const struct listed_disk *disk);
/* Whose its snapshots are: "web", "the disk data of web". */
struct phrase listed_disk_holder(const struct listed_disk *disk);
/* For a command that is to follow: "", " --disk data". */
struct phrase listed_disk_option(const struct listed_disk *disk);

/* "data, logs"; "" where the VM has no data disk. */
struct name_list second_disk_names_of(const Tccp__VmStatus *vm);

/* Whether a deletion keeps its files for a rescue. The disk may be NULL. */
static inline bool disk_is_kept(const Tccp__LastingDisk *disk, bool erases_now)
{
    return disk && disk->can_be_kept && !erases_now;
}

#endif
