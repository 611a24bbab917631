/*
 * Loads libcurl, libarchive and libp11-kit when tccpctl first calls them.
 *
 * They bring 35 further libraries, whose loading would take most of the time of an ordinary
 * command. So this directory defines the functions that tccpctl uses, and each passes its call on.
 * A function that is missing here is taken from the library as usual, which a test notices.
 */
#ifndef TCCP_CLI_ON_DEMAND_H
#define TCCP_CLI_ON_DEMAND_H

/* If the library is not installed, this says so and exits. */
void *on_demand_find(const char *library, const char *name);

/* The library's own function of that name. The including file defines ON_DEMAND_LIBRARY. */
#define ON_DEMAND(name) ((__typeof__(name) *)on_demand_find(ON_DEMAND_LIBRARY, #name))

/* Both lists come in parentheses. The compiler compares them with the library's header. */
#define FORWARD(type, name, parameters, arguments)                                                 \
    type name parameters                                                                           \
    {                                                                                              \
        return ON_DEMAND(name) arguments;                                                          \
    }
#define FORWARD_VOID(name, parameters, arguments)                                                  \
    void name parameters                                                                           \
    {                                                                                              \
        ON_DEMAND(name) arguments;                                                                 \
    }

#endif
