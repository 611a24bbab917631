/* A module is in the kernel's list, in sysfs and in the tree of addresses. Who hides leaves some.
 */
#include "lib/scan/checks.h"

enum {
    IN_LIST = 1,
    IN_SYSFS = 2,
    IN_TREE = 4,
    IN_ALL = 7,
    MODULE_COUNT_MAX = 2048,
    MODULE_PART_COUNT_MAX = 8, /* nodes of the tree */
    MODULE_STATE_LIVE = 0,
    MODULE_STATE_UNFORMED = 3, /* the kernel shows no module in this state */
    MODULE_ALIGNMENT = 64,
    TREE_DEPTH_MAX = 64,
    SEARCH_SIZE = 4 << 20, /* bytes behind its code in which a module's record is looked for */
};

struct modules {
    size_t count;
    struct {
        uint64_t address;
        unsigned views;
    } items[MODULE_COUNT_MAX];
};

static void see(struct look *look, struct modules *modules, uint64_t address, unsigned view)
{
    size_t i = 0;

    while (i < modules->count && modules->items[i].address != address) {
        i++;
    }
    if (!look_spend(look, i / 32) || i == MODULE_COUNT_MAX) {
        look->is_broken = true;
        return;
    }
    if (i == modules->count) {
        modules->items[modules->count].address = address;
        modules->items[modules->count++].views = 0;
    }
    modules->items[i].views |= view;
}

static void see_sysfs(struct look *look, struct modules *modules)
{
    uint64_t set = look_u64(look, look_symbol(look, SYMBOL_module_kset));
    uint64_t link =
        look_member(look, MEMBER_kobject_entry) + look_member(look, MEMBER_module_kobject_kobj);

    for (struct walk walk = walk_list(look, set + look_member(look, MEMBER_kset_list));
         walk_next(&walk);) {
        uint64_t module = look_field(look, walk.at - link, MEMBER_module_kobject_mod);

        /* What is built in has none. */
        if (module) {
            see(look, modules, module, IN_SYSFS);
        }
    }
}

static void see_tree(struct look *look, struct modules *modules)
{
    uint64_t root =
        look_symbol(look, SYMBOL_mod_tree) + look_member(look, MEMBER_mod_tree_root_root);
    uint64_t stack[TREE_DEPTH_MAX] = {look_field(look, root, MEMBER_latch_tree_root_tree)};

    for (size_t depth = 1, count = 0; depth > 0 && !look_has_failed(look);) {
        uint64_t node = stack[--depth];

        if (!node) {
            continue;
        }
        if (depth + 2 > TREE_DEPTH_MAX ||
            ++count > (size_t)MODULE_COUNT_MAX * MODULE_PART_COUNT_MAX) {
            look->is_broken = true;
            return;
        }
        see(look, modules,
            look_field(look, node - look_member(look, MEMBER_mod_tree_node_node),
                       MEMBER_mod_tree_node_mod),
            IN_TREE);
        stack[depth++] = look_field(look, node, MEMBER_rb_node_rb_left);
        stack[depth++] = look_field(look, node, MEMBER_rb_node_rb_right);
    }
}

/* Where a module's record says where a part of its code begins, and how large that is. Linux 6.4
 * has changed this. */
struct part {
    uint64_t base, size;
};
static struct part part_of(struct look *look, bool is_init)
{
    uint64_t at;

    if (look_has_member(look, MEMBER_module_mem)) {
        at = look_member(look, MEMBER_module_mem) +
             (is_init ? look->place.facts->module_init_text : 0);
        return (struct part){at + look_member(look, MEMBER_module_memory_base),
                             at + look_member(look, MEMBER_module_memory_size)};
    }
    at = look_member(look, is_init ? MEMBER_module_init_layout : MEMBER_module_core_layout);
    return (struct part){at + look_member(look, MEMBER_module_layout_base),
                         at + look_member(look, MEMBER_module_layout_text_size)};
}

/* A module is unformed when it enters and leaves list and tree. In between it is coming, enters
 * sysfs, lives, is going, and leaves sysfs. Its memory is freed last. */
static enum suspicion_kind kind_of(uint32_t state, unsigned views)
{
    if (state == MODULE_STATE_LIVE || (views & IN_SYSFS)) {
        return SUSPICION_FIRM;
    }
    return views & IN_LIST ? SUSPICION_EXCUSED : SUSPICION_SLOW;
}

static void judge(struct look *look, uint64_t module, unsigned views)
{
    struct owner owner = {.kind = OWNER_MODULE,
                          .is_foreign = look_field(look, module, MEMBER_module_taints) != 0};
    uint32_t state = look_u32(look, module + look_member(look, MEMBER_module_state));

    look_read(look, module + look_member(look, MEMBER_module_name), owner.name,
              sizeof owner.name - 1);
    for (unsigned is_init = 0; is_init < 2; is_init++) {
        struct part part = part_of(look, is_init);
        uint64_t base = look_u64(look, module + part.base);

        if (!owners_add(look->owners, base, look_u32(look, module + part.size), owner)) {
            look->is_broken = true;
        }
    }
    if (views == IN_ALL && state == MODULE_STATE_UNFORMED) {
        look_suspect(look, FOUND_HIDDEN_MODULE, SUSPICION_FIRM, module,
                     "%s, which calls itself unformed", owner.name);
    } else if (views != IN_ALL) {
        look_suspect(look, FOUND_HIDDEN_MODULE, kind_of(state, views), module,
                     "%s, missing in:%s%s%s", owner.name, views & IN_LIST ? "" : " list",
                     views & IN_SYSFS ? "" : " sysfs", views & IN_TREE ? "" : " tree");
    }
}

void check_modules(struct look *look)
{
    bool has_tree =
        look_has_symbol(look, SYMBOL_mod_tree) && look_has_member(look, MEMBER_mod_tree_root_root);
    struct modules modules;

    /* A kernel without modules still has the type, with no members. */
    if (!look_has_member(look, MEMBER_module_list) &&
        look_has_member(look, MEMBER_task_struct_pid)) {
        return;
    }
    modules.count = 0;
    for (struct walk walk = walk_list(look, look_symbol(look, SYMBOL_modules)); walk_next(&walk);) {
        see(look, &modules, walk.at - look_member(look, MEMBER_module_list), IN_LIST);
    }
    see_sysfs(look, &modules);
    if (has_tree) {
        see_tree(look, &modules);
    }
    for (size_t i = 0; i < modules.count && !look_has_failed(look); i++) {
        judge(look, modules.items[i].address, modules.items[i].views | (has_tree ? 0 : IN_TREE));
    }
    owners_sort(look->owners);
}

bool check_modules_unmask(struct look *look, uint64_t address)
{
    uint64_t base, self;

    if (!look_has_member(look, MEMBER_module_list) || !look_is_beyond_image(look, address)) {
        return false;
    }
    base = part_of(look, false).base;
    self = look_member(look, MEMBER_module_mkobj) + look_member(look, MEMBER_module_kobject_mod);
    for (uint64_t page = address; page - address < SEARCH_SIZE && look_spend(look, 1);
         page += GUEST_PAGE_SIZE) {
        if (!address_space_find(&look->space, page).is_writable) {
            continue;
        }
        for (uint64_t at = page; at - page < GUEST_PAGE_SIZE; at += MODULE_ALIGNMENT) {
            if (look_peek(look, at + base) == address && look_peek(look, at + self) == at) {
                judge(look, at, 0);
                owners_sort(look->owners);
                return true;
            }
        }
    }
    return false;
}
