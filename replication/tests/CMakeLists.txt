# The tests of the replication layer. They use the helpers and the functions of tests/.
