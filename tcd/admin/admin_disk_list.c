/* The list of second disks, as each caller may see it. */
#include "lib/base/protobuf.h"
#include "tcd/admin/admin_disks.h"
#include "tcd/admin/admin_list.h"
#include "tcd/admin/admin_vms.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/index.h"
#include "tcd/core/tenant/owner_lists.h"

enum { DISKS_REPLY_COUNT_MAX = 256 };       /* in one answer: each has 11 KiB at most */
enum { DISKS_REPLY_NAMED_COUNT_MAX = 128 }; /* These may have an owner list too. */

/* Leaves the cursor behind the disk that was shown last. False: there is none. */
static bool list_go_on(const struct registry *registry, struct view after, size_t *cursor)
{
    return after.size == 0 || registry_second_disk_seek(registry, after, cursor);
}

static void add_disks(const struct admin_call *call, size_t cursor, struct disk_item *items,
                      Tccp__DisksReply *reply)
{
    const struct admin_session *session = call->session;
    const char *word = call->request->disks_list->word;
    struct disk_survey survey = {.session = session};
    const struct disk *disk;

    while ((disk = registry_second_disk_next(admin_registry(session->admin), &cursor))) {
        Tccp__LastingDisk *item;

        if (!admin_may_see_disk(session, disk) ||
            !admin_word_means(word, disk->name.text, &disk->id)) {
            continue;
        }
        if (reply->n_disks == (*word ? DISKS_REPLY_NAMED_COUNT_MAX : DISKS_REPLY_COUNT_MAX)) {
            reply->has_more = true;
            return;
        }
        item = admin_disk_describe(&survey, disk, &items[reply->n_disks++]);
        if (*word && session->caller == CALLER_CUSTOMER &&
            disk_is_owned_by(disk, &session->key_id)) {
            item->owner_list = protobuf_data(bytes_view(&disk->owners.list));
            item->former_owners = protobuf_data(bytes_view(&disk->owners.former));
            item->owner_number_floor = owner_number_floor(admin_registry(session->admin), disk);
            item->deed = protobuf_data(bytes_view(&disk->deed));
            item->origin = protobuf_data(bytes_view(&disk->origin));
        }
    }
}

void admin_disks_list(struct admin_call *call)
{
    Tccp__DisksReply reply = TCCP__DISKS_REPLY__INIT;
    OWN(admin_list) struct admin_list list = {0};
    size_t cursor = 0;

    if (!list_go_on(admin_registry(call->session->admin),
                    protobuf_view(call->request->disks_list->after), &cursor)) {
        admin_refuse_with(call, REFUSAL_STALE_VERSION,
                          "disks were forgotten meanwhile: list them again");
        return;
    }
    if (!admin_list_make(call, DISKS_REPLY_COUNT_MAX, sizeof(struct disk_item), &list)) {
        return;
    }
    add_disks(call, cursor, list.items, &reply);
    reply.disks = (Tccp__LastingDisk **)list.pointers;
    admin_answer(call, &reply.base);
}
