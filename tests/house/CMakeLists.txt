consim_add_pytest(house_rules test_house_rules.py)
consim_add_pytest(rotation test_rotation.py)
consim_add_pytest(skips test_skips.py ENVIRONMENT "CONSIM_CTEST=${CMAKE_CTEST_COMMAND}")
consim_add_pytest(tiers test_tiers.py ENVIRONMENT "CONSIM_CMAKE=${CMAKE_COMMAND}")
