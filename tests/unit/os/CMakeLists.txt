clusterd_unit_test(file clusterd_os)
