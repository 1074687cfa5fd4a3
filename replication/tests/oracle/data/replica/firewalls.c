/* replication/tests/oracle/data/replica/firewalls.c - see firewalls.h. */
#include "replication/tests/oracle/data/replica/firewalls.h"
#include "replication/tests/oracle/data/managed/gray_check.h"
#include "replication/tests/oracle/data/replica/stage.h"

static void check(struct firewall firewall) {
    world.takes_writes = true;
    (void)gray_check_firewall(&firewall);
    world.takes_writes = false;
    PRECONDITION(firewall.has_marked_down);
}

void refused_connections(void) {
    check((struct firewall){.rules = SYN_IN, .second_fault = SECOND_OTHER_RESTARTS});
}

void blocked_connects(void) {
    check((struct firewall){.rules = SYN_OUT, .second_fault = SECOND_OTHER_RESTARTS});
}

void returning_victim(void) {
    check((struct firewall){.rules = UDP_IN | SYN_IN, .resets_streams = true});
}

void firewalled_coordinator(void) {
    check((struct firewall){.rules = UDP_IN | SYN_IN, .victim = &world.members[0]});
}

void failing_probes(void) {
    check((struct firewall){.rules = UDP_OUT | SYN_OUT, .second_fault = SECOND_OTHER_RESTARTS});
}

void unreachable_coordinator(void) {
    check((struct firewall){.rules = UDP_IN | SYN_IN,
                            .victim = &world.members[0],
                            .resets_streams = true,
                            .cuts_link = true});
}
