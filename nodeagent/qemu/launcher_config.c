/* agent_config_take() of nodeagent/launcher/agent_config.h. Only the agent calls it, so it is no
 * part of the launcher's program. */
#include "nodeagent/launcher/agent_config.h"

#include "lib/base/descriptor.h"
#include "nodeagent/launcher/sealed_file.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

enum { FD_MAX = 1024 };

static enum status sealed_read(int fd, struct bytes *ret_text)
{
    OWN(writer) struct writer writer = writer_new(AGENT_CONFIG_SIZE_MAX);

    if (sealed_file_check(fd) != STATUS_OK) {
        return STATUS_UNTRUSTED;
    }
    /* From the beginning: whoever else holds the descriptor may have moved on. */
    if (lseek(fd, 0, SEEK_SET) != 0) {
        return STATUS_IO;
    }
    TRY(fd_read_rest(fd, &writer));
    return writer_take(&writer, ret_text);
}

enum status agent_config_take(struct bytes *ret_text, const char **ret_name)
{
    const char *number = getenv(AGENT_CONFIG_FD_ENVIRONMENT);
    const char *name = getenv(AGENT_CONFIG_PATH_ENVIRONMENT);
    OWN(fd) int sealed = -1;
    char *end;
    long fd;

    if (!number || !*number || !name) {
        return STATUS_NOT_FOUND;
    }
    fd = strtol(number, &end, 10);
    if (*end || fd <= STDERR_FILENO || fd > FD_MAX || fcntl((int)fd, F_GETFD) < 0) {
        return STATUS_NOT_FOUND;
    }
    *ret_name = name;
    sealed = (int)fd;
    return sealed_read(sealed, ret_text);
}
