# These have their own folder, since `cmake --fresh` and pip delete the files of top-level targets. New precompiled headers
# would make everything compile again.
consim_add_profile(simulator normally <fmt/format.h>)
consim_add_profile(support less <fmt/format.h>)
consim_add_profile(front_end least <fmt/format.h>)
