foreach(path common/test_dbd_epoch common/test_dbd_file common/test_dbd_meter common/test_dbd_peer_list common/test_dbd_procs
        dbd/test_dbd_failures dbd/test_dbd_lease mysql/test_my_gtid mysql/test_my_hangup opengauss/test_og
        backup/test_backup_manifest opengauss/test_og_wal
        common/test_dbd_abandoned dbd/test_dbd_inspection postgresql/test_pg_control postgresql/test_pg_settings)
  get_filename_component(name ${path} NAME)
  mha_unit_test(${name} SOURCES unit/drivers/${path}.c LIBS dbd)
endforeach()
