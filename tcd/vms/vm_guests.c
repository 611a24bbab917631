/* What nodes say of their guests. */
#include "tcd/vms/vm_orders_internal.h"

void vm_orders_guest_status(struct vm_orders *orders, const struct node *node, struct view message)
{
    (void)orders, (void)node, (void)message;
}
