#include "cli/ec2/service/team_keys.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/client/base/key_file.h"

#include <dirent.h>
#include <stdlib.h>
#include <strings.h>

void ec2_team_keys_free(struct ec2_team_keys *keys)
{
    for (size_t i = 0; i < keys->count; i++) {
        public_key_free(keys->files[i].key);
        free(keys->files[i].path);
    }
}

static enum exit_code file_add(const struct client_context *client, const char *name,
                               struct ec2_team_keys *keys)
{
    char path[IMAGE_PATH_SIZE];

    if (keys->count == EC2_TEAM_FILE_COUNT_MAX) {
        return client_fail_usage(client, "%s has more than %d keys", keys->site->team_directory,
                                 EC2_TEAM_FILE_COUNT_MAX);
    }
    CLIENT_TRY(path_in(client, keys->site->team_directory, name, path));
    CLIENT_TRY(public_key_load(client, path, &keys->files[keys->count].key));
    keys->files[keys->count].path = strdup(path);
    ASSERT(keys->files[keys->count].path);
    keys->count++;
    return EXIT_DONE;
}

enum exit_code ec2_team_keys_load(const struct ec2_site *site, const struct client_context *client,
                                  struct ec2_team_keys *keys)
{
    enum exit_code result = EXIT_DONE;
    DIR *directory;

    keys->site = site;
    if (!site->team_directory) {
        return EXIT_DONE;
    }
    directory = opendir(site->team_directory);
    if (!directory) {
        return client_fail_errno(client, "read the directory", site->team_directory);
    }
    for (const struct dirent *entry; result == EXIT_DONE && (entry = readdir(directory));) {
        if (entry->d_name[0] != '.' && strcasecmp(strrchr(entry->d_name, '.') ?: "", ".pub") == 0) {
            result = file_add(client, entry->d_name, keys);
        }
    }
    (void)closedir(directory);
    return result;
}

enum exit_code ec2_key_id_read(const struct ec2_site *site, const char *word, struct digest *ret_id)
{
    OWN(ec2_team_keys) struct ec2_team_keys keys = {0};
    OWN(public_key) struct public_key *key = NULL;

    if (hex_decode(word, ret_id->bytes, SHA256_SIZE) == STATUS_OK) {
        return EXIT_DONE;
    }
    if (file_exists(word)) {
        CLIENT_TRY(public_key_load(&site->cli.client, word, &key));
        *ret_id = public_key_id(key);
        return EXIT_DONE;
    }
    CLIENT_TRY(ec2_team_keys_load(site, &site->cli.client, &keys));
    for (size_t i = 0; i <= keys.count; i++) {
        *ret_id = i < keys.count ? public_key_id(keys.files[i].key) : site->key_id;
        if (strcasecmp(word, hex_short(digest_view(ret_id)).text) == 0) {
            /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the analyzer does not see OWN free it. */
            return EXIT_DONE;
        }
    }
    return client_fail_usage(
        &site->cli.client, "a key is named by its file NAME.key.pub, by its id, or by the first 16 "
                           "digits of an id in --team, and this word is none of those");
}

const char *ec2_team_key_path(const struct ec2_team_keys *keys, const struct digest *key_id)
{
    for (size_t i = 0; i < keys->count; i++) {
        const struct digest id = public_key_id(keys->files[i].key);

        if (digest_equal(&id, key_id)) {
            return keys->files[i].path;
        }
    }
    return NULL;
}

bool ec2_team_keys_have(const void *keys, const struct digest *key_id)
{
    const struct ec2_site *site = ((const struct ec2_team_keys *)keys)->site;
    bool is_trusted = digest_equal(key_id, &site->key_id) || ec2_team_key_path(keys, key_id);

    for (size_t i = 0; i < site->leaving_count; i++) {
        is_trusted |= digest_equal(key_id, &site->leaving[i]);
    }
    return is_trusted;
}

const char *ec2_team_image_signer(const struct ec2_team_keys *keys,
                                  const struct image_folder *image)
{
    const struct client_context silent = {.quiet = true};

    for (size_t i = 0; i < keys->count; i++) {
        if (image_folder_check_signature(&silent, image, &keys->site->perimeter_id,
                                         keys->files[i].key) == EXIT_DONE) {
            return keys->files[i].path;
        }
    }
    return NULL;
}
