henge_sim_test(messenger_oracle TIER ci SANITIZED long
    SOURCES application.c cluster.c ledger.c main.c schedule.c
    LINK fleet messenger
    ARGUMENTS 1 200)
henge_sim_test(messenger_oracle_sample TIER quick PROGRAM messenger_oracle ARGUMENTS 1 10)
