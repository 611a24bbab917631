#include "appliance/init/drive_set.h"

#include "appliance/init/drive_copy.h"
#include "lib/base/descriptor.h"
#include "lib/base/log.h"

#include <limits.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>
#include <time.h>

#define HAS_FAILED "has failed"

enum { MARK_SIZE_MAX = 64, STALL_COUNT_MAX = 30 };

/* --- single drives --- */

static struct open_drive drive_open(const struct drive_set *set, const struct surveyed_drive *about)
{
    struct open_drive drive = {openat(set->devices, about->name, O_RDWR | O_CLOEXEC), 0, *about};
    struct stat info;

    if (drive.fd >= 0 && fstat(drive.fd, &info) == 0) {
        drive.number = info.st_rdev;
    }
    return drive;
}

static enum status mark_read(int drive, struct drive_mark *ret_mark)
{
    OWN(bytes) struct bytes content = {0};

    TRY(drive_record_read(drive, DRIVE_RECORD_SLOTS, &content));
    return drive_mark_parse(bytes_view(&content), ret_mark);
}

static struct writer mark_encode(struct drive_mark mark, enum drive_role role, unsigned position)
{
    struct writer content = writer_new(MARK_SIZE_MAX);

    mark.role = role;
    mark.position = position;
    drive_mark_write(&mark, &content);
    return content;
}

static enum status mark_store(int drive, struct drive_mark mark, enum drive_role role,
                              unsigned position)
{
    OWN(writer) struct writer content = mark_encode(mark, role, position);

    TRY(content.status);
    return drive_record_write(drive, DRIVE_RECORD_SLOTS, (struct view){content.data, content.size});
}

/* Of two drives that have each run alone, the clock makes the later one win. */
static enum status generation_begin(struct drive_set *set, unsigned survivor)
{
    struct drive_mark mark = set->mark;

    mark.last_pair = mark.role == DRIVE_PAIRED ? mark.generation : mark.last_pair;
    mark.role = DRIVE_ALONE;
    mark.position = 0;
    mark.generation = MAX(mark.generation + 1, (uint64_t)time(NULL));
    mark.volume_size = drive_set_volume_size(set);
    TRY(mark_store(set->drives[survivor].fd, mark, mark.role, mark.position));
    set->mark = mark;
    return STATUS_OK;
}

uint64_t drive_set_volume_size(const struct drive_set *set)
{
    return set->mark.role == DRIVE_SINGLE ? drive_volume_size(set->drives[0].about.size)
                                          : set->mark.volume_size;
}

/* --- leaving the mirror --- */

static void drive_reject(struct drive_set *set, const struct surveyed_drive *about, const char *why)
{
    set->rejected_sequence = about->sequence;
    set->rejection = why;
}

/* Without a reason, the drive is healthy and merely no longer wanted. */
static enum status drive_drop(struct drive_set *set, unsigned position, const char *why)
{
    struct open_drive dropped = set->drives[position];
    const struct mirror_health health = volume_mirror_health(&set->volume);
    const unsigned survivor = !position;
    /* The first drive can fail between the end of a rebuild and the marks that record it. */
    const bool is_complete = survivor == 0 || set->second == SECOND_PAIRED ||
                             (health.has_failed[0] && health.is_in_sync[1]);

    /* Only the kernel knows if a drive has missed the last writes before a power cut. */
    if (!is_complete || health.has_failed[survivor] ||
        (health.is_in_sync[position] && !health.is_in_sync[survivor]) ||
        (!why && set->second == SECOND_PAIRED && !set->volume.is_mirrored)) {
        return STATUS_IO;
    }
    TRY(generation_begin(set, survivor));
    if (set->volume.is_mirrored &&
        !volume_mirror_use_one(&set->volume, set->drives[survivor].number)) {
        return STATUS_IO;
    }
    log_event(why ? LOG_ERROR : LOG_NOTICE, "mirror-drive-dropped",
              "drive=%s serial=%s reason=\"it %s\"", dropped.about.name, dropped.about.serial,
              why ? why : "is not in the configuration");
    if (why) {
        drive_reject(set, &dropped.about, why);
    } else {
        /* The firmware could otherwise boot its image long after that has been replaced. */
        (void)!drive_release(dropped.fd);
    }
    fd_close(&dropped.fd);
    fd_close(&set->copy);
    set->drives[0] = set->drives[survivor];
    set->drives[1].fd = -1;
    set->second = SECOND_NONE;
    return STATUS_OK;
}

/* --- reading and writing --- */

enum status drive_set_read(const struct drive_set *set, enum drive_record record,
                           struct bytes *ret_content)
{
    const enum status status = drive_record_read(set->drives[0].fd, record, ret_content);

    return status == STATUS_OK || status == STATUS_NOT_FOUND || set->second < SECOND_SPARE
               ? status
               : drive_record_read(set->drives[1].fd, record, ret_content);
}

enum status drive_set_apply(struct drive_set *set,
                            enum status (*action)(int drive, const void *argument),
                            const void *argument)
{
    const enum status first = action(set->drives[0].fd, argument);
    const enum status second =
        set->second >= SECOND_SPARE ? action(set->drives[1].fd, argument) : first;

    set->is_copy_outdated = true;
    if ((first == STATUS_OK) == (second == STATUS_OK)) {
        return first;
    }
    return drive_drop(set, first == STATUS_OK, HAS_FAILED);
}

struct record_change {
    enum drive_record record;
    struct view content;
};

static enum status record_write(int drive, const void *argument)
{
    const struct record_change *change = argument;

    return drive_record_write(drive, change->record, change->content);
}

enum status drive_set_write(struct drive_set *set, enum drive_record record, struct view content)
{
    return drive_set_apply(set, record_write, &(struct record_change){record, content});
}

static enum status record_correct(int drive, const void *argument)
{
    const struct record_change *change = argument;
    OWN(bytes) struct bytes found = {0};
    const enum status status = drive_record_read(drive, change->record, &found);

    return (status == STATUS_OK || status == STATUS_NOT_FOUND) &&
                   view_equal(bytes_view(&found), change->content)
               ? STATUS_OK
               : record_write(drive, change);
}

/* A power cut may have come between the writes to the two drives. */
static void records_reconcile(struct drive_set *set)
{
    for (enum drive_record record = DRIVE_RECORD_SLOTS + 1; record < DRIVE_RECORD_COUNT; record++) {
        OWN(bytes) struct bytes content = {0};
        const enum status status = drive_set_read(set, record, &content);

        if (status == STATUS_OK || status == STATUS_NOT_FOUND) {
            (void)!drive_set_apply(set, record_correct,
                                   &(struct record_change){record, bytes_view(&content)});
        }
    }
}

/* --- the boot --- */

static bool has_slot(const struct drive_mark *mark, const uint8_t guid[DRIVE_GUID_SIZE])
{
    return memcmp(mark->guids[0], guid, DRIVE_GUID_SIZE) == 0 ||
           memcmp(mark->guids[1], guid, DRIVE_GUID_SIZE) == 0;
}

/* Keeps the two best drives that have the slot. */
static void drives_choose(struct drive_set *set, const uint8_t slot_guid[DRIVE_GUID_SIZE],
                          struct drive_mark *ret_second)
{
    struct drive_survey survey;

    drive_survey_take(set->root, &survey);
    for (size_t i = 0; i < survey.count; i++) {
        struct open_drive drive = drive_open(set, &survey.drives[i]);
        struct drive_mark mark;

        if (drive.about.size < DRIVE_SIZE_MIN || mark_read(drive.fd, &mark) != STATUS_OK ||
            !has_slot(&mark, slot_guid) || mark.volume_size > drive_volume_size(drive.about.size) ||
            (set->drives[1].fd >= 0 && !drive_mark_is_better(&mark, ret_second))) {
            fd_close(&drive.fd);
            continue;
        }
        fd_close(&set->drives[1].fd);
        if (set->drives[0].fd < 0 || drive_mark_is_better(&mark, &set->mark)) {
            set->drives[1] = set->drives[0];
            *ret_second = set->mark;
            set->drives[0] = drive;
            set->mark = mark;
        } else {
            set->drives[1] = drive;
            *ret_second = mark;
        }
    }
}

enum status drive_set_open(const char *root, const uint8_t slot_guid[DRIVE_GUID_SIZE],
                           bool is_patient, struct drive_set *ret_set)
{
    struct drive_set set = {.root = root, .drives = {{.fd = -1}, {.fd = -1}}, .copy = -1};
    struct drive_mark second = {.role = DRIVE_SINGLE};
    char path[PATH_MAX];
    bool is_waiting;

    (void)snprintf(path, sizeof path, "%s/dev", root);
    set.devices = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    drives_choose(&set, slot_guid, &second);
    is_waiting = is_patient && set.mark.role != DRIVE_SINGLE && set.drives[1].fd < 0;
    if (set.drives[1].fd >= 0 && drive_marks_are_paired(&set.mark, &second)) {
        set.second = SECOND_PAIRED;
        records_reconcile(&set);
    } else {
        fd_close(&set.drives[1].fd);
        is_waiting |= is_patient && set.mark.role >= DRIVE_PAIRED;
    }
    if (set.drives[0].fd < 0 || is_waiting ||
        (set.second == SECOND_NONE &&
         (set.mark.role == DRIVE_PAIRED || set.mark.role == DRIVE_ALONE) &&
         generation_begin(&set, 0) != STATUS_OK)) {
        fd_close(&set.drives[0].fd);
        fd_close(&set.devices);
        return STATUS_NOT_FOUND;
    }
    *ret_set = set;
    return STATUS_OK;
}

enum status drive_set_wipe(const struct drive_set *set)
{
    enum status status = STATUS_NOT_FOUND;
    struct drive_survey survey;

    drive_survey_take(set->root, &survey);
    for (size_t i = 0; i < survey.count; i++) {
        OWN(fd) int drive = drive_open(set, &survey.drives[i]).fd;
        struct drive_mark mark;

        if (mark_read(drive, &mark) == STATUS_OK && has_slot(&mark, set->mark.guids[0])) {
            const enum status own =
                drive_record_write(drive, DRIVE_RECORD_SEED, (struct view){0})
                    ?: drive_record_write(drive, DRIVE_RECORD_LABEL, (struct view){0});

            status = status == STATUS_NOT_FOUND || status == STATUS_OK ? own : status;
        }
    }
    return status;
}

static bool mirror_start(struct drive_set *set)
{
    return volume_mirror_use_two(&set->volume, set->drives[0].number, set->drives[1].number,
                                 set->mark.generation, set->second == SECOND_SPARE);
}

const char *drive_set_assemble(struct drive_set *set, struct view volume_key)
{
    if (set->volume.has_secret) {
        return NULL;
    }
    if (set->mark.role == DRIVE_SPARE) {
        return "finding a complete drive of its mirror";
    }
    drive_set_tend(set);
    volume_mirror_unlock(&set->volume, volume_key);
    if (set->second == SECOND_PAIRED && mirror_start(set)) {
        return NULL;
    }
    if ((set->second != SECOND_PAIRED ||
         drive_drop(set, 1, "cannot be used in the mirror") == STATUS_OK) &&
        volume_mirror_use_one(&set->volume, set->drives[0].number)) {
        return NULL;
    }
    set->volume.has_secret = false;
    return "setting up its drives";
}

/* --- joining the mirror --- */

static struct wanted_drive *wanted_find(struct drive_set *set, const char *serial)
{
    for (size_t i = 0; *serial && i < ARRAY_SIZE(set->wanted); i++) {
        if (strcasecmp(set->wanted[i].serial, serial) == 0) {
            return &set->wanted[i];
        }
    }
    return NULL;
}

void drive_set_configure(struct drive_set *set, const struct host_settings *settings)
{
    struct wanted_drive wanted[ARRAY_SIZE(set->wanted)];

    for (unsigned i = 0; i < ARRAY_SIZE(wanted); i++) {
        const struct wanted_drive *known;

        (void)snprintf(wanted[i].serial, sizeof wanted[i].serial, "%.63s",
                       host_settings_word(settings, SETTING_MIRROR, i).text);
        known = wanted_find(set, wanted[i].serial);
        wanted[i].is_newly_named = known ? known->is_newly_named : set->is_configured;
        if (!known && *wanted[i].serial) {
            set->rejection = NULL;
        }
    }
    memcpy(set->wanted, wanted, sizeof wanted);
    set->is_configured = true;
}

static bool is_expendable(const struct drive_set *set, int drive)
{
    OWN(bytes) struct bytes label = {0};
    const enum status status = drive_record_read(drive, DRIVE_RECORD_LABEL, &label);
    struct drive_mark mark;

    /* A drive with other content has neither record. */
    if (mark_read(drive, &mark) != STATUS_OK) {
        return status == STATUS_NOT_FOUND || status == STATUS_MALFORMED;
    }
    return status == STATUS_NOT_FOUND ||
           (has_slot(&mark, set->mark.guids[0]) && drive_mark_is_obsolete(&mark, &set->mark));
}

static void copy_begin(struct drive_set *set)
{
    OWN(writer) struct writer mark = mark_encode(set->mark, DRIVE_SPARE, 1);

    set->second = SECOND_COPYING;
    set->is_copy_outdated = false;
    set->copy = mark.status == STATUS_OK ? drive_copy_start(set->drives[0].fd, set->drives[1].fd,
                                                            (struct view){mark.data, mark.size})
                                         : -1;
}

/* Returns why the drive has not joined, or NULL. */
static const char *drive_join(struct drive_set *set, const struct surveyed_drive *about,
                              struct wanted_drive *wanted)
{
    const char *objection =
        drive_mirror_objection(about, drive_set_volume_size(set), set->drives[0].about.sector_size);
    struct open_drive drive;

    if (objection || (set->rejection && about->sequence == set->rejected_sequence)) {
        return objection ? objection : set->rejection;
    }
    drive = drive_open(set, about);
    /* sysfs shows a new drive a moment before it can be opened. */
    if (drive.fd < 0) {
        return "cannot be opened";
    }
    if (generation_begin(set, 0) != STATUS_OK) {
        objection = "cannot join, because the host's own drive has failed";
    } else if (!TAKE(wanted->is_newly_named) && !is_expendable(set, drive.fd)) {
        objection = "may hold data that the drive in use lacks, and is left alone";
    }
    if (objection) {
        fd_close(&drive.fd);
        drive_reject(set, about, objection);
        return objection;
    }
    log_event(LOG_NOTICE, "mirror-drive-joining", "drive=%s serial=%s", about->name, about->serial);
    set->drives[1] = drive;
    copy_begin(set);
    return NULL;
}

static void partner_seek(struct drive_set *set, const struct drive_survey *survey)
{
    const struct wanted_drive *own = wanted_find(set, set->drives[0].about.serial);
    struct wanted_drive *other = &set->wanted[own == &set->wanted[0]];
    const char *objection;

    if (set->mark.role == DRIVE_SPARE) {
        (void)snprintf(set->problem, sizeof set->problem,
                       "the drive %s is an unfinished copy, and its source is missing",
                       set->drives[0].about.serial);
    } else if (!own) {
        (void)snprintf(set->problem, sizeof set->problem,
                       "`mirror` lacks the serial number of the host's own drive, \"%s\"",
                       set->drives[0].about.serial);
    } else if ((objection = drive_join(set, drive_survey_find(survey, other->serial), other))) {
        (void)snprintf(set->problem, sizeof set->problem, "the drive %s %s", other->serial,
                       objection);
    }
}

/* Returns whether the second drive is still good. */
static bool rebuild_advance(struct drive_set *set)
{
    if (set->second == SECOND_COPYING) {
        const enum status status = drive_copy_poll(&set->copy);

        if (status == STATUS_OK && set->is_copy_outdated) {
            copy_begin(set);
        } else if (status == STATUS_OK) {
            set->second = SECOND_SPARE;
        } else if (status != STATUS_BUSY) {
            return false;
        }
    }
    if (set->second != SECOND_SPARE || !set->volume.has_secret) {
        return true;
    }
    if (!set->volume.is_mirrored) {
        return mirror_start(set);
    }
    /* The kernel gives a rebuild up silently if it cannot read the source. */
    set->stall_count = set->health.is_idle && !set->health.is_complete ? set->stall_count + 1 : 0;
    if (set->stall_count > STALL_COUNT_MAX) {
        set->stall_count = 0;
        return false;
    }
    if (set->health.is_complete) {
        /* If only the first of these marks is written, the next boot rebuilds the drive again. */
        if (mark_store(set->drives[1].fd, set->mark, DRIVE_PAIRED, 1) != STATUS_OK ||
            mark_store(set->drives[0].fd, set->mark, DRIVE_PAIRED, 0) != STATUS_OK) {
            return false;
        }
        set->mark.role = DRIVE_PAIRED;
        set->second = SECOND_PAIRED;
        log_event(LOG_NOTICE, "mirror-complete", "drives=%s,%s", set->drives[0].about.name,
                  set->drives[1].about.name);
    }
    return true;
}

static bool is_present(const struct drive_survey *survey, const struct open_drive *drive)
{
    for (size_t i = 0; i < survey->count; i++) {
        if (survey->drives[i].sequence == drive->about.sequence) {
            return true;
        }
    }
    return false;
}

static void pair_tend(struct drive_set *set, const struct drive_survey *survey)
{
    for (unsigned position = 2; position-- > 0;) {
        if ((set->health.has_failed[position] || !is_present(survey, &set->drives[position])) &&
            drive_drop(set, position, HAS_FAILED) == STATUS_OK) {
            return;
        }
    }
    /* A copy cannot be interrupted, and would undo the release. */
    for (unsigned position = 2; set->is_configured && set->copy < 0 && position-- > 0;) {
        if (!wanted_find(set, set->drives[position].about.serial) &&
            drive_drop(set, position, NULL) == STATUS_OK) {
            return;
        }
    }
    if (!rebuild_advance(set)) {
        (void)!drive_drop(set, 1, "could not be rebuilt, because one of the two drives has errors");
    }
}

void drive_set_tend(struct drive_set *set)
{
    struct drive_survey survey;

    *set->problem = '\0';
    if (set->second == SECOND_NONE && !*set->wanted[0].serial) {
        return;
    }
    drive_survey_take(set->root, &survey);
    set->health = volume_mirror_health(&set->volume);
    if (set->second != SECOND_NONE) {
        pair_tend(set, &survey);
    }
    if (set->second == SECOND_NONE && *set->wanted[0].serial) {
        partner_seek(set, &survey);
    }
}

struct mirror_status drive_set_status(const struct drive_set *set)
{
    struct mirror_status status = {.state = *set->wanted[0].serial ? MIRROR_DEGRADED : MIRROR_NONE,
                                   .volume_size = drive_set_volume_size(set)};

    memcpy(status.drives[0], set->drives[0].about.name, DRIVE_NAME_SIZE);
    memcpy(status.problem, set->problem, sizeof status.problem);
    if (set->second != SECOND_NONE) {
        memcpy(status.drives[1], set->drives[1].about.name, DRIVE_NAME_SIZE);
        status.state = set->second == SECOND_PAIRED ? MIRROR_COMPLETE : MIRROR_REBUILDING;
        status.percent = set->volume.is_mirrored ? set->health.percent : 0;
    }
    return status;
}
