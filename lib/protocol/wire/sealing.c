#include "lib/protocol/wire/sealing.h"

static const char *sealing_tag(enum sealing sealing)
{
    switch (sealing) {
    case SEALING_TICKET:
        return "tccp-launch";
    case SEALING_SEED:
        return "tccp-seed";
    case SEALING_ORDER:
        return "tccp-order";
    case SEALING_OWNER:
        return "tccp-owner";
    case SEALING_LISTED:
        return "tccp-listed-owner";
    case SEALING_DISK:
        return "tccp-disk-owner";
    case SEALING_VOLUME:
        return "tccp-volume";
    case SEALING_VTPM:
        return "tccp-vtpm";
    case SEALING_BACKUP:
        return "tccp-backup-keys";
    case SEALING_SHARE:
        return "tccp-share-envelope";
    case SEALING_SHARE_RELEASE:
        return "tccp-share-release";
    }
    ASSERT(!"a kind of sealing");
}

enum status sealing_info(enum sealing sealing, const struct scope *scope, struct bytes *ret_info)
{
    struct canonical canonical = canonical_begin(sealing_tag(sealing), scope);

    return canonical_take(&canonical, ret_info);
}
