# Replication on top of the managed topology: henge/replica.h and henge/storage.h.
henge_room(replica
    SOURCES
        absence.c blocks.c commit.c conditions.c copy.c damage.c digest.c dispatch.c epoch_file.c fence.c
        forward.c handover.c
        identity.c jobs.c lag.c lease.c lease_file.c legacy.c member.c monitor.c orders.c peers.c primary.c
        purge.c queue.c relay.c repair.c replica.c restore.c round.c scrub.c serve.c shard.c
        source.c space.c space_level.c space_meter.c stop.c storage.c tasks.c tombstones.c
        check/clients.c check/disk.c check/driver.c check/expect.c check/history.c
        check/rules.c check/simulate.c check/world.c
    LINK simulation topology messenger runtime node io ring base)
