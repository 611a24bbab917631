#include "cli/host/host_commands.h"

#include "cli/commands.h"

OPTIONS(image_options) = {
    {"config", 0, "FILE", "the host's configuration; see host.conf(5)"},
    {"out", 0, "FILE", "write the drive image to this new file"},
    {"size", 0, "SIZE", "the size of the sparse file (default: 1G)"},
    {"sector-size", 0, "SIZE", "the drive's logical sector size: 512 (default) or 4096"},
    {"reach", 0, "ADDRESS", "where this machine reaches the host (default: its first address)"},
    OPTIONS_END,
};

const struct cli_command host_commands[] = {
    {"host", "image", "FILE", 1, 1, "make the drive image of a closed host",
     "FILE is the signed node.efi or member.efi. The command works offline and needs no root. It "
     "gives the host a new key, and remembers that key and the host's address under the host's "
     "name.\n"
     "The host uses the whole drive to which you copy the image, so --size matters only if the "
     "file itself is the drive of a virtual machine.\n"
     "Example:\n"
     "  tccpctl host image node.efi --config n1.conf --out n1.img",
     image_options, host_image_run},
    {"host", "trust", "HOST ADDRESS [KEY]", 2, 3, "set the address and key of a closed host",
     "Use this for a host whose drive image was made on another machine. `host list` on that "
     "machine shows the key, and so does the host's console. Without KEY, only the address "
     "changes. The default port is 7443.",
     NULL, host_trust_run},
    {"host", "list", "", 0, 0, "list the closed hosts that you know",
     "Each is a file in ~/.config/tccp/hosts, or in NAME.hosts beside it with --context. "
     "TCCP_HOSTS names another directory. The files hold no secret, so operators can share them. "
     "Delete a file to forget its host.",
     NULL, host_list_run},
    {0},
};
