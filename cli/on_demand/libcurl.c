/* The header would otherwise define some of these functions as macros. */
#define CURL_DISABLE_TYPECHECK
#define ON_DEMAND_LIBRARY "libcurl.so.4"

#include "cli/on_demand/on_demand.h"

#include <curl/curl.h>
#include <curl/mprintf.h>
#include <stdarg.h>

#undef curl_easy_getinfo
#undef curl_easy_setopt

FORWARD(CURL *, curl_easy_init, (void), ())
FORWARD(CURLcode, curl_easy_perform, (CURL * curl), (curl))
FORWARD(CURLHcode, curl_easy_header,
        (CURL * curl, const char *name, size_t index, unsigned origin, int request,
         struct curl_header **ret_header),
        (curl, name, index, origin, request, ret_header))
FORWARD(const char *, curl_easy_strerror, (CURLcode code), (code))
FORWARD_VOID(curl_easy_reset, (CURL * curl), (curl))
FORWARD_VOID(curl_easy_cleanup, (CURL * curl), (curl))
FORWARD(struct curl_slist *, curl_slist_append, (struct curl_slist * list, const char *text),
        (list, text))
FORWARD_VOID(curl_slist_free_all, (struct curl_slist * list), (list))
FORWARD_VOID(curl_free, (void *memory), (memory))

/* An option's number tells the type of its value. */
CURLcode curl_easy_setopt(CURL *curl, CURLoption option, ...)
{
    const unsigned type = option - option % CURLOPTTYPE_OBJECTPOINT;
    va_list arguments;
    CURLcode code;

    va_start(arguments, option);
    /* NOLINTNEXTLINE(bugprone-branch-clone): the branches differ in their types. */
    if (type == CURLOPTTYPE_LONG) {
        code = ON_DEMAND(curl_easy_setopt)(curl, option, va_arg(arguments, long));
    } else if (type == CURLOPTTYPE_OFF_T) {
        code = ON_DEMAND(curl_easy_setopt)(curl, option, va_arg(arguments, curl_off_t));
    } else {
        code = ON_DEMAND(curl_easy_setopt)(curl, option, va_arg(arguments, void *));
    }
    va_end(arguments);
    return code;
}

CURLcode curl_easy_getinfo(CURL *curl, CURLINFO info, ...)
{
    va_list arguments;
    void *ret_value;

    va_start(arguments, info);
    ret_value = va_arg(arguments, void *);
    va_end(arguments);
    return ON_DEMAND(curl_easy_getinfo)(curl, info, ret_value);
}

char *curl_maprintf(const char *format, ...)
{
    va_list arguments;
    char *text;

    va_start(arguments, format);
    text = ON_DEMAND(curl_mvaprintf)(format, arguments);
    va_end(arguments);
    return text;
}
