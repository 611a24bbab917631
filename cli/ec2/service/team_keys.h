/* The keys that this endpoint trusts: its own, and the files *.pub in the directory of --team.
 * They are read whenever they are needed, so a new file needs no restart. */
#ifndef TCCP_CLI_EC2_TEAM_KEYS_H
#define TCCP_CLI_EC2_TEAM_KEYS_H

#include "cli/ec2/service/site.h"

#include "lib/client/image/image_folder.h"

enum { EC2_TEAM_FILE_COUNT_MAX = 64 };

struct ec2_team_keys {
    const struct ec2_site *site;
    size_t count;
    struct {
        struct public_key *key;
        char *path;
    } files[EC2_TEAM_FILE_COUNT_MAX];
};
void ec2_team_keys_free(struct ec2_team_keys *keys);
DEFINE_OWN_VALUE(ec2_team_keys, ec2_team_keys_free)

/* *keys starts as zeroes, and must be freed in either case. */
enum exit_code ec2_team_keys_load(const struct ec2_site *site, const struct client_context *client,
                                  struct ec2_team_keys *keys);
/* Reads a key id, the first 16 digits of a trusted key's, or the path of a public key. */
enum exit_code ec2_key_id_read(const struct ec2_site *site, const char *word,
                               struct digest *ret_id);
/* `keys` is a struct ec2_team_keys. */
bool ec2_team_keys_have(const void *keys, const struct digest *key_id);
/* These return the file of a key, or NULL if there is none. */
const char *ec2_team_key_path(const struct ec2_team_keys *keys, const struct digest *key_id);
const char *ec2_team_image_signer(const struct ec2_team_keys *keys,
                                  const struct image_folder *image);

#endif
