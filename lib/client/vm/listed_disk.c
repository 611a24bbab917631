#include "lib/client/vm/listed_disk.h"

#include "lib/base/protobuf.h"

#include <string.h>

static struct listed_disk disk_of(const Tccp__VmStatus *vm, const Tccp__LastingDisk *status)
{
    return (struct listed_disk){
        .vm = vm,
        .status = status,
        .name = status->name,
        .condition = status->condition,
        .problem = status->problem,
        .size = status->size,
        .copied_size = status->copied_size,
        .copy_size = status->copy_size,
    };
}

static struct listed_disk boot_disk_of(const Tccp__VmStatus *vm)
{
    static const Tccp__LastingDisk none = TCCP__LASTING_DISK__INIT;
    struct listed_disk disk = disk_of(vm, vm->disk ? vm->disk : &none);

    disk.name = "";
    /* Members before command level 5 say these only of the VM. */
    disk.size = vm->disk_size;
    if (*vm->disk_name == '\0') {
        disk.condition = vm->disk_condition;
        disk.problem = vm->disk_problem;
    }
    if (vm->n_second_disks == 0) {
        disk.copied_size = vm->copied_size;
        disk.copy_size = vm->copy_size;
    }
    return disk;
}

size_t listed_disk_count(const Tccp__VmStatus *vm)
{
    return 1 + vm->n_second_disks;
}

struct listed_disk listed_disk_at(const Tccp__VmStatus *vm, size_t index)
{
    ASSERT(index < listed_disk_count(vm));
    return index == LISTED_BOOT_DISK ? boot_disk_of(vm) : disk_of(vm, vm->second_disks[index - 1]);
}

struct listed_disk listed_disk_alone(const Tccp__LastingDisk *status)
{
    return disk_of(NULL, status);
}

bool listed_disk_named(const Tccp__VmStatus *vm, const char *name, struct listed_disk *ret_disk)
{
    for (size_t i = 0; i < listed_disk_count(vm); i++) {
        const struct listed_disk disk = listed_disk_at(vm, i);

        if (strcmp(disk.name, name) == 0) {
            *ret_disk = disk;
            return true;
        }
    }
    return false;
}

bool listed_disk_again(const struct listed_disk *disk, const Tccp__VmStatus *vm,
                       struct listed_disk *ret_disk)
{
    return listed_disk_named(vm, disk->name, ret_disk) &&
           view_equal(protobuf_view(ret_disk->status->id), protobuf_view(disk->status->id));
}

struct listed_disk listed_disk_remarked(const Tccp__VmStatus *vm)
{
    struct listed_disk disk = boot_disk_of(vm);

    (void)listed_disk_named(vm, vm->disk_name, &disk);
    disk.condition = vm->disk_condition;
    disk.problem = vm->disk_problem;
    disk.copied_size = vm->copied_size;
    disk.copy_size = vm->copy_size;
    return disk;
}

/* --- words --- */

struct phrase listed_disk_title(const struct listed_disk *disk)
{
    return phrase_of("the disk %s%sof %s", disk->name, *disk->name ? " " : "", disk->vm->name);
}

struct phrase listed_disk_holder(const struct listed_disk *disk)
{
    if (*disk->name) {
        return listed_disk_title(disk);
    }
    return phrase_of("%s", disk->vm->name);
}

struct phrase listed_disk_option(const struct listed_disk *disk)
{
    return phrase_of("%s%s", *disk->name ? " --disk " : "", disk->name);
}

struct name_list second_disk_names_of(const Tccp__VmStatus *vm)
{
    struct name_list names = {""};

    for (size_t i = 0; i < vm->n_second_disks; i++) {
        name_list_add(&names, vm->second_disks[i]->name);
    }
    return names;
}
