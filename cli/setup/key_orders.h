/* Sends the orders of `ttorch key rotate` to all members, and waits for their reports: daemon/key_change.h. */
#pragma once
#include "config/config.h"
#include "net/keys.h"
#include "ttorch.pb.h"

struct key_holder {
    bool is_observer;
    KeyReport address; /* of a voter; its port is 0 until that is known */
    KeyOrder order;    /* its `member` is the holder's name */
    KeyReport report;  /* the answer to the last order that it has got */
};

struct key_holders {
    unsigned count;
    bool has_refused; /* the last orders failed at a member that has answered */
    struct key_holder list[MEMBERS_MAX];
};

/* Returns when each member has carried out its order. Fails if one refuses, or if none has made progress for
 * `patience_s`.
 *
 * The first member changes its keys before any other one gets its order. It refuses if its keys have changed meanwhile,
 * so of two commands that run at once, only one continues. */
status key_orders_send(struct key_holders *holders, const struct config *own, unsigned patience_s,
                       struct error *error) must_check;
