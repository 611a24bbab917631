#include "lib/base/time_text.h"

enum { DAY_S = 86400 };

static bool is_leap_year(unsigned year)
{
    return (year % 4 == 0 && year % 100 != 0) || year % 400 == 0;
}

static unsigned month_days(unsigned year, unsigned month)
{
    static const uint8_t days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};

    return days[month - 1] + (month == 2 && is_leap_year(year));
}

/* Days before the first of January of `year` since 1970. */
static uint64_t year_start(unsigned year)
{
    uint64_t before = year - 1;

    return (before * 365 + before / 4 - before / 100 + before / 400) - 719162;
}

/* Behind what it wrote. Long lists have a time in every row: snprintf() would be much of them. */
static char *put_digits(char *text, unsigned number, size_t count, char after)
{
    for (size_t i = count; i > 0; i--, number /= 10) {
        text[i - 1] = (char)('0' + number % 10);
    }
    text[count] = after;
    return text + count + 1;
}

void time_print(uint64_t time_s, char ret_text[TIME_TEXT_SIZE])
{
    uint64_t days = time_s / DAY_S;
    unsigned second = (unsigned)(time_s % DAY_S);
    unsigned year = 1970 + (unsigned)(days / 366), month = 1;

    ASSERT(time_s <= TIME_TEXT_MAX_S);
    while (year_start(year + 1) <= days) {
        year++;
    }
    days -= year_start(year);
    while (days >= month_days(year, month)) {
        days -= month_days(year, month++);
    }
    ret_text = put_digits(ret_text, year, 4, '-');
    ret_text = put_digits(ret_text, month, 2, '-');
    ret_text = put_digits(ret_text, (unsigned)days + 1, 2, 'T');
    ret_text = put_digits(ret_text, second / 3600, 2, ':');
    ret_text = put_digits(ret_text, second / 60 % 60, 2, ':');
    *put_digits(ret_text, second % 60, 2, 'Z') = '\0';
}

/* So many digits as a number. */
static unsigned digits_read(struct reader *reader, size_t count)
{
    unsigned number = 0;

    while (count--) {
        uint8_t digit = reader_u8(reader);

        reader_require(reader, digit >= '0' && digit <= '9');
        number = number * 10 + (digit - '0') % 10u;
    }
    return number;
}

static void mark_read(struct reader *reader, char character)
{
    reader_require(reader, reader_u8(reader) == (uint8_t)character);
}

enum status time_parse(struct view text, uint64_t *ret_time_s)
{
    struct reader reader = reader_of(text);
    unsigned year, month, day, hour = 0, minute = 0, second = 0;
    uint64_t days;

    year = digits_read(&reader, 4);
    mark_read(&reader, '-');
    month = digits_read(&reader, 2);
    mark_read(&reader, '-');
    day = digits_read(&reader, 2);
    if (reader.left) {
        mark_read(&reader, 'T');
        hour = digits_read(&reader, 2);
        mark_read(&reader, ':');
        minute = digits_read(&reader, 2);
        mark_read(&reader, ':');
        second = digits_read(&reader, 2);
        mark_read(&reader, 'Z');
    }
    if (!reader_done(&reader) || year < 1970 || month < 1 || month > 12 || day < 1 ||
        day > month_days(year, month) || hour > 23 || minute > 59 || second > 59) {
        return STATUS_MALFORMED;
    }
    days = year_start(year) + day - 1;
    for (unsigned before = 1; before < month; before++) {
        days += month_days(year, before);
    }
    *ret_time_s = days * DAY_S + hour * 3600u + minute * 60u + second;
    return STATUS_OK;
}

struct time_shown time_show(uint64_t time_s)
{
    struct time_shown shown = {""};

    time_print(time_s < TIME_TEXT_MAX_S ? time_s : TIME_TEXT_MAX_S, shown.text);
    return shown;
}
