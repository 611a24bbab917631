#include "lib/base/version.h"

#include <config.h>

const char *version_number(void)
{
    return PACKAGE_VERSION;
}

/* Programs override this with lib/daemon/version_stamp.c.in. If the commit were in this library,
 * every commit would relink every test program. */
__attribute__((weak)) const char *version_commit(void)
{
    return "unknown";
}
