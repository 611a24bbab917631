/* A module that does nothing: for a test guest to load and unload, and for tamper.c to hide. */
#include <linux/module.h>

static int __init bystander_begin(void)
{
    return 0;
}

static void __exit bystander_end(void)
{
}

module_init(bystander_begin);
module_exit(bystander_end);
/* The word for which the kernel lets a module use all of its functions. */
MODULE_LICENSE("Dual BSD/GPL");
