#include "lib/client/base/background.h"

static void *background_run(void *argument)
{
    struct background *background = argument;

    background->status = background->work(background->argument);
    return NULL;
}

void background_start(struct background *background, enum status (*work)(void *argument),
                      void *argument)
{
    ASSERT(!background->has_thread);
    background->work = work;
    background->argument = argument;
    background->has_thread =
        pthread_create(&background->thread, NULL, background_run, background) == 0;
    if (!background->has_thread) {
        (void)background_run(background);
    }
}

enum status background_wait(struct background *background)
{
    if (background->has_thread) {
        (void)pthread_join(background->thread, NULL);
        background->has_thread = false;
    }
    return background->status;
}
