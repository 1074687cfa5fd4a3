# The part of libhenge. replication/lib/stores/library.cmake builds the other files into libhenge-stores.
henge_room(stores SOURCES envelope.c file_store.c store_worker.c)
