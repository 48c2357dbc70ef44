// What the commands that compare results share.
#pragma once

#include <string>
#include <vector>

#include "apps/command.h"
#include "apps/terminal/print.h"

namespace consim::apps {

/// Receives the notes of run/results.
inline void print_one_note(const std::string& note) { print_notes({note}); }

inline void add_label_option(CLI::App& app, std::vector<std::string>& names) {
  app.add_option("--label", names,
                 "rename a row, curve or column: --label 'dsgd=D-SGD'; repeatable, and also sets "
                 "their order")
      ->allow_extra_args(false)
      ->take_all();
}

}  // namespace consim::apps
