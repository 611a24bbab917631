/*
 * Suspension to disk, played after nodeagent/vm/vm_suspend.h. Saved memory is never erased here, as
 * if the operator always put it back, so only its label keeps it from being resumed twice.
 */
#include "tests/simulation/world.h"

#include <string.h>

static void copy_end(struct copy *copy, enum stop_cause cause, uint64_t saved_generation)
{
    copy->state = COPY_ABSENT;
    copy->lost_generation = copy->seen;
    copy->cause = cause;
    copy->saved_generation = saved_generation;
    memset(copy->stores, 0, sizeof copy->stores);
}

void memory_save(struct world *world, unsigned host, unsigned vm)
{
    struct copy *copy = &world->hosts[host].copies[vm];
    struct memory_image *image = &folder_of(world, host, vm)->disk.memory;
    struct part closed[PART_MAX];

    if (copy->state != COPY_RUNNING || copy->grant_generation != copy->seen ||
        !copy->stores[0].has_begun) {
        return;
    }
    for (unsigned part = 1; part < PART_MAX; part++) {
        if (copy->stores[part].is_opened) {
            return;
        }
    }
    disks_flush(world, host, vm, true, closed);
    *image = (struct memory_image){.generation = copy->seen, .run = world->run_counts[vm]};
    for (unsigned part = 0; part < PART_MAX; part++) {
        image->chains[part] = closed[part].state.chain;
    }
    if (world_chance(world, 5)) {
        /* The save fails after the memory has reached the disk. The launcher has voided the grant.
         */
        copy->state = COPY_FROZEN;
        copy->unsaved_generation = copy->seen++;
        return;
    }
    memcpy(copy->last, closed, sizeof closed);
    copy_end(copy, STOP_ENDED, image->generation);
}

void memory_load(struct world *world, const struct message *order)
{
    struct copy *copy = &world->hosts[order->to].copies[order->vm];
    const struct memory_image *image = &folder_of(world, order->to, order->vm)->disk.memory;
    bool fits = image->generation != 0 &&
                (image->generation == order->saved_generation || world->broken.no_label);
    bool is_turned_back = false; /* A data disk can still open then, but no longer fits. */

    if (copy->state == COPY_ABSENT) {
        return;
    }
    for (unsigned part = 1; part < PART_MAX; part++) {
        fits &= copy->stores[part].state.chain == image->chains[part];
        is_turned_back |=
            order->parts[part].is_there && world->is_turned_back[disk_number(order->vm, part)];
    }
    if (fits && (order->must_resume || world->broken.no_label)) {
        copy->loaded_run = image->run;
    } else if (fits) {
        copy_end(copy, STOP_FAILED, image->generation);
    } else if (order->must_resume) {
        if (!is_turned_back && oracle_is_current(world, order, 0)) {
            world_fail(world, "VM %u has lost its saved memory, although its disks opened",
                       order->vm);
        }
        world->memory_misfits[order->vm] |= is_turned_back;
        copy_end(copy, STOP_FAILED, 0);
    }
}

bool memory_stays_unused(struct world *world, unsigned host, unsigned vm)
{
    struct copy *copy = &world->hosts[host].copies[vm];

    if (copy->loaded_run == 0 || world->calm || world_draw(world, 4) != 0) {
        return false;
    }
    copy->loaded_run = 0;
    disks_flush(world, host, vm, true, copy->last);
    copy_end(copy, STOP_ENDED, folder_of(world, host, vm)->disk.memory.generation);
    return true;
}

void memory_runs(struct world *world, struct copy *copy, unsigned vm)
{
    const uint64_t loaded_run = TAKE(copy->loaded_run);

    if (loaded_run != 0 && loaded_run != world->run_counts[vm]) {
        world_fail(world, "VM %u resumes from memory that it has already run on from", vm);
    }
    world->oracle.resumes += loaded_run != 0;
    world->run_counts[vm]++;
}
