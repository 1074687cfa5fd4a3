# Copies an engine's data, as the transfers direct.
henge_room(copier SOURCES copier.c jobs.c meter.c pulls.c range_set.c scans.c wire.c)
