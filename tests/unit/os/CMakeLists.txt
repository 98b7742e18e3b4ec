clusterd_unit_test(file clusterd_os)
clusterd_unit_test(log clusterd_os)
