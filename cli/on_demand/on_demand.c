#include "cli/on_demand/on_demand.h"

#include "lib/client/base/context.h"

#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>

void *on_demand_find(const char *library, const char *name)
{
    void *handle = dlopen(library, RTLD_NOW | RTLD_NODELETE);
    void *function = handle ? dlsym(handle, name) : NULL;

    if (!function) {
        (void)fprintf(stderr, "tccpctl: %s\nhint: install the package that contains %s\n",
                      dlerror(), library);
        exit(EXIT_FAILED);
    }
    (void)dlclose(handle);
    return function;
}
