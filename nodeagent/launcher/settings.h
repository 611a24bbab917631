/* The launcher's configuration file (docs/man/tccp-launcher.conf.5). */
#ifndef TCCP_NODEAGENT_LAUNCHER_SETTINGS_H
#define TCCP_NODEAGENT_LAUNCHER_SETTINGS_H

#include "nodeagent/launcher/launcher.h"

#include "lib/base/log.h"
#include "lib/daemon/config_file.h"

struct launcher_config {
    struct config_file *file;      /* what the strings below point into */
    struct port_texts *port_texts; /* and the arguments of tccp-port that are not in the file */
    char *disk_program, *monitor_program, *tpm_program;
    struct digest perimeter_id;
    enum log_level log_level;
    enum accelerator_choice accelerator;
    struct launcher_settings launcher; /* without accelerator and network, which are looked up */
};

/* Reads and checks the file. ret_error (CONFIG_ERROR_SIZE characters) is one line. */
WARN_UNUSED enum status launcher_config_read(const char *path, struct launcher_config *ret_settings,
                                             char *ret_error);
void launcher_config_free(struct launcher_config *settings);
DEFINE_OWN_VALUE(launcher_config, launcher_config_free)

#endif
