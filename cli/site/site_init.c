/* `tccpctl site init`: writes a strict site file, in which <...> marks what is left to fill in. */
#include "cli/site/site_init.h"

#include "cli/common/output.h"

#include "lib/client/base/files.h"

static const char template[] =
    "# A site of closed hosts, for `tccpctl site apply`. tccp-site.conf(5) lists all keys.\n"
    "# Replace each <...>. Paths are relative to this file.\n"
    "\n"
    "name = \"<the perimeter's display name>\"\n"
    "strict = true\n"
    "\n"
    "# Each key holder makes a key with `tccpctl ete new-key`. A majority has to sign.\n"
    "key-holders = {\"<key-1.pem.pub>\", \"<key-2.pem.pub>\", \"<key-3.pem.pub>\"}\n"
    "manufacturer-cas = {\"<file with the CA certificates of the TPMs>\"}\n"
    "customers = {\"<NAME.key.pub, from tccpctl user new>\"}\n"
    "# The coordinator's backups go here. Keep them away from the members.\n"
    "backup-directory = \"backups\"\n"
    "\n"
    "# A new version builds new images, and updates the hosts.\n"
    "source = \"<a checkout of TCCP>\"\n"
    "variant = \"server\"\n"
    "version = \"1\"\n"
    "# Strict mode needs a Network Time Security server that the operator does not control.\n"
    "build-options = {\"--nts-server=<its name>\", \"--nts-ca=<file with its CA certificate>\"}\n"
    "\n"
    "[all]\n"
    "gateway = \"<the hosts' router>\"\n"
    "name-servers = {\"<a DNS server's address>\"}\n"
    "\n"
    "[members]\n"
    "image-store = \"<the image store's URL>\"\n"
    "image-store-ca = \"<file with the store's CA certificate>\"\n"
    "image-store-logins = \"<directory with the store's logins>\"\n"
    "\n"
    "[nodes]\n"
    "image-networks = {\"<the store's address>\"}\n"
    "image-ca = \"<file with the store's CA certificate>\"\n"
    "bridges = {\"br0=<the interface for VMs, such as eth0.7>\"}\n"
    "networks = {\"lan=br0\"}\n"
    "\n"
    "[network lan]\n"
    "range = \"<the VMs' addresses, as FIRST-LAST/PREFIX>\"\n"
    "gateway = \"<the VMs' router>\"\n"
    "\n"
    "# Each server has a section. The coordinator needs three members to survive a failure.\n"
    "[member tc1]\n"
    "addresses = {\"<ADDRESS/PREFIX>\"}\n"
    "[member tc2]\n"
    "addresses = {\"<ADDRESS/PREFIX>\"}\n"
    "[member tc3]\n"
    "addresses = {\"<ADDRESS/PREFIX>\"}\n"
    "\n"
    "[node n1]\n"
    "zone = \"a\"\n"
    "addresses = {\"<ADDRESS/PREFIX>\"}\n";

enum exit_code site_init_run(struct cli *cli)
{
    static const struct column columns[] = {{"FILE", "file", 0}, {NULL, NULL, 0}};
    const char *path = cli->argument_count > 0 ? argument_at(cli, 0) : "site.conf";
    OWN(value) struct value *object = value_object();

    folders_make(path);
    CLI_TRY(file_create(&cli->client, path, 0644, view_string(template)));
    note(cli, "Fill in each <...> in %s, and then give that file to `tccpctl site apply`.", path);
    value_set_string(object, "file", path);
    return output_object(cli, object, columns);
}
