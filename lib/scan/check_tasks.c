/*
 * A process is in the kernel's list, among its parent's children, and in the table of ids; a thread
 * is in that table and among the threads of its process. What a CPU runs is a task, too.
 */
#include "lib/scan/checks.h"

#include <stdlib.h>

enum {
    IN_LIST = 1,
    IN_TREE = 2,
    IN_IDS = 4,
    IN_THREADS = 8,
    IN_ALL = 15,
    TASK_COUNT_FIRST = 256,
    TASK_COUNT_MAX = 1 << 18,
    TASK_NAME_SIZE = 16,
    WALK_TRY_COUNT = 3,
};

/* In the order in which they were seen, with an index that is twice as large. */
struct tasks {
    size_t count, capacity;
    uint64_t *addresses;
    uint8_t *views;
    uint32_t *index; /* place + 1 */
};

static void tasks_free(struct tasks *tasks)
{
    free(tasks->addresses);
    free(tasks->views);
    free(tasks->index);
}
DEFINE_OWN_VALUE(tasks, tasks_free)

/* The guest chooses the addresses, so collisions cost steps. */
static uint32_t *slot_of(struct look *look, const struct tasks *tasks, uint64_t address)
{
    size_t mask = 2 * tasks->capacity - 1,
           at = (address * UINT64_C(0x9e3779b97f4a7c15)) >> 40 & mask;

    while (tasks->index[at] && tasks->addresses[tasks->index[at] - 1] != address &&
           look_spend(look, 1)) {
        at = (at + 1) & mask;
    }
    return &tasks->index[at];
}

static bool grow(struct look *look, struct tasks *tasks)
{
    size_t capacity = tasks->capacity ? 2 * tasks->capacity : TASK_COUNT_FIRST;
    uint64_t *addresses = reallocarray(tasks->addresses, capacity, sizeof *addresses);
    uint8_t *views = realloc(tasks->views, capacity);

    tasks->addresses = addresses ? addresses : tasks->addresses;
    tasks->views = views ? views : tasks->views;
    free(tasks->index);
    tasks->index = calloc(2 * capacity, sizeof *tasks->index);
    if (!addresses || !views || !tasks->index) {
        return false;
    }
    tasks->capacity = capacity;
    for (size_t i = 0; i < tasks->count; i++) {
        *slot_of(look, tasks, addresses[i]) = (uint32_t)i + 1;
    }
    return true;
}

static void see(struct look *look, struct tasks *tasks, uint64_t address, unsigned view)
{
    uint32_t *slot;

    if (tasks->count == tasks->capacity && (tasks->count == TASK_COUNT_MAX || !grow(look, tasks))) {
        look->is_broken = true;
        return;
    }
    slot = slot_of(look, tasks, address);
    if (!*slot) {
        tasks->addresses[tasks->count] = address;
        tasks->views[tasks->count++] = 0;
        *slot = (uint32_t)tasks->count;
    }
    tasks->views[*slot - 1] |= (uint8_t)view;
}

/* A task that ends under the walk leads astray, and among many tasks one always ends. */
static void see_list(struct look *look, struct tasks *tasks, uint64_t head, enum fact_member link,
                     unsigned view)
{
    bool is_done = look_has_failed(look);

    for (unsigned i = 0; i < WALK_TRY_COUNT && !is_done; i++) {
        look->is_broken = false;
        for (struct walk walk = walk_list(look, head); walk_next(&walk);) {
            see(look, tasks, walk.at - look_member(look, link), view);
        }
        is_done = !look->is_broken;
    }
}

static void see_id(struct look *look, uint64_t pid, void *tasks)
{
    uint64_t link = look_field(look, pid, MEMBER_pid_tasks);

    if (link) {
        see(look, tasks, link - look_member(look, MEMBER_task_struct_pid_links), IN_IDS);
    }
}

static void see_running(struct look *look, struct tasks *tasks)
{
    uint64_t current =
        look_has_symbol(look, SYMBOL_pcpu_hot)
            ? look_symbol(look, SYMBOL_pcpu_hot) + look_member(look, MEMBER_pcpu_hot_current_task)
            : look_symbol(look, SYMBOL_current_task);

    for (unsigned cpu = 0, count = look_cpu_count(look); cpu < count && !look_has_failed(look);
         cpu++) {
        uint64_t base = look_cpu_base(look, cpu), task = look_u64(look, base + current);

        if (task != look_field(look, base + look_symbol(look, SYMBOL_runqueues), MEMBER_rq_idle)) {
            see(look, tasks, task, 0);
        }
    }
}

/* One that was seen only while it ran is still there as long as its link among threads holds. */
static void see_suspects(struct look *look, struct tasks *tasks)
{
    for (unsigned i = 0; i < look->suspects->count; i++) {
        uint64_t task = look->suspects->items[i].key;
        uint64_t link = task + look_member(look, MEMBER_task_struct_thread_node);
        uint64_t next = look_peek(look, link);

        if (next != link && look_peek(look, next + sizeof next) == link) {
            see(look, tasks, task, 0);
        }
    }
}

static bool has_ended(struct look *look, uint64_t task)
{
    return look_u32(look, task + look_member(look, MEMBER_task_struct_exit_state)) != 0;
}

/* Each thread has children of its own. */
static void see_kin(struct look *look, struct tasks *tasks, uint64_t task)
{
    uint64_t leader = look_field(look, task, MEMBER_task_struct_group_leader);
    uint64_t signal = look_field(look, task, MEMBER_task_struct_signal);

    if (look_has_failed(look)) {
        return;
    }
    see_list(look, tasks, task + look_member(look, MEMBER_task_struct_children),
             MEMBER_task_struct_sibling, IN_TREE);
    if (leader == task) {
        see_list(look, tasks, signal + look_member(look, MEMBER_signal_struct_thread_head),
                 MEMBER_task_struct_thread_node, IN_THREADS);
    } else {
        see(look, tasks, task, IN_LIST | IN_TREE);
        see(look, tasks, leader, 0);
    }
}

static bool maps_the_kernel(struct look *look, uint64_t task)
{
    uint64_t memory = look_field(look, task, MEMBER_task_struct_mm);
    struct guest_mapping table;

    if (!memory) {
        return true;
    }
    table = address_space_find(&look->space, look_field(look, memory, MEMBER_mm_struct_pgd));
    return table.is_present && look_table_agrees(look, table.physical);
}

static void judge(struct look *look, uint64_t task, unsigned views)
{
    bool is_mapped = maps_the_kernel(look, task);
    char name[TASK_NAME_SIZE] = "";
    uint32_t pid;

    if (is_mapped && views == IN_ALL) {
        return;
    }
    pid = look_u32(look, task + look_member(look, MEMBER_task_struct_pid));
    look_read(look, task + look_member(look, MEMBER_task_struct_comm), name, sizeof name - 1);
    if (!is_mapped) {
        look_suspect(look, FOUND_KERNEL_REMAPPED, SUSPICION_FIRM, task, "for %s (%u)", name, pid);
    }
    if (views != IN_ALL) {
        /* The lock's first byte says that it is held for writing. */
        bool is_excused =
            has_ended(look, task) || look_u8(look, look_symbol(look, SYMBOL_tasklist_lock));

        look_suspect(look, FOUND_HIDDEN_TASK, is_excused ? SUSPICION_EXCUSED : SUSPICION_FIRM, task,
                     "%s (%u), missing in:%s%s%s%s", name, pid, views & IN_LIST ? "" : " list",
                     views & IN_TREE ? "" : " tree", views & IN_IDS ? "" : " ids",
                     views & IN_THREADS ? "" : " threads");
    }
}

void check_tasks(struct look *look)
{
    OWN(tasks) struct tasks tasks = {0};
    uint64_t first = look_symbol(look, SYMBOL_init_task);

    see(look, &tasks, first, IN_ALL);
    see_list(look, &tasks, first + look_member(look, MEMBER_task_struct_tasks),
             MEMBER_task_struct_tasks, IN_LIST);
    look_visit_idr(
        look, look_symbol(look, SYMBOL_init_pid_ns) + look_member(look, MEMBER_pid_namespace_idr),
        see_id, &tasks);
    see_running(look, &tasks);
    see_suspects(look, &tasks);
    for (size_t i = 0; i < tasks.count && !look_has_failed(look); i++) {
        see_kin(look, &tasks, tasks.addresses[i]);
    }
    for (size_t i = 0; i < tasks.count && !look_has_failed(look); i++) {
        judge(look, tasks.addresses[i], tasks.views[i]);
    }
}
