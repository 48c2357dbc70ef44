# All algorithms as they are published: trained by the simulator, and by recursions of matrices in Python.
add_executable(test_trajectories trajectories.cpp)
target_link_libraries(test_trajectories PRIVATE consim::run consim::models)
consim_optimise_nothing(test_trajectories)
consim_compile_settings(test_trajectories)
consim_add_pytest(published test_published.py ENVIRONMENT "CONSIM_TRAJECTORIES=$<TARGET_FILE:test_trajectories>")
