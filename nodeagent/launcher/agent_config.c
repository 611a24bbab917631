#include "nodeagent/launcher/agent_config.h"

#include "nodeagent/launcher/sealed_file.h"

enum status agent_config_seal(const char *path, int *ret_fd)
{
    return sealed_file_new(path, SEALED_TEXT, AGENT_CONFIG_SIZE_MAX, ret_fd);
}
