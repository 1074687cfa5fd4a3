henge_room(config
    SOURCES
        addresses.c change.c config.c config_file.c duration.c host_port.c key_file.c load.c metadata.c
        numbers.c own_addresses.c policy.c report.c secret_file.c secrets.c seed_list.c settings.c
        suggest.c texts.c typed_text.c
    LINK PkgConfig::SODIUM)
