/* The file that goes from one key holder to the next in a recovery from a backup. It holds the
 * order with its signatures, and the shares that have been released for it. */
#ifndef TCCP_PERIMETER_RESTORE_ORDER_H
#define TCCP_PERIMETER_RESTORE_ORDER_H

#include "lib/perimeter/recovery.h"

enum { RESTORE_ORDER_SIZE_MAX = 16 * 1024 };

struct restore_order {
    Tccp__RestoreOrder *message;
    Tccp__SignedDocument *document;
    struct recovery recovery;
};
void restore_order_free(struct restore_order *order);
DEFINE_OWN_VALUE(restore_order, restore_order_free)

/* The result has at least one signature. Neither signatures nor shares are verified. */
WARN_UNUSED enum status restore_order_parse(struct view file, struct restore_order *ret_order,
                                            struct refusal *ret_refusal);

struct holder_part {
    struct digest key_id;
    struct view signature; /* Empty if the order has it already. */
    struct view share;     /* Empty if the key has none. It replaces the key's earlier share. */
};

/* Returns the file with one holder's part added. `order` is zero for the first holder. */
WARN_UNUSED enum status restore_order_extend(const struct restore_order *order,
                                             struct view document, const struct holder_part *part,
                                             struct bytes *ret_file);

#endif
