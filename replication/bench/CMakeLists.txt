# The benchmarks of the replication layer. They use the libraries and the functions of bench/.
