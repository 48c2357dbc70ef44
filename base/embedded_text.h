// A file of the source tree that consim_embed() (cmake/ConsimModule.cmake) embeds in the binary.
#pragma once

#include <string_view>

namespace consim::base {

struct EmbeddedText {
  std::string_view name;  ///< file name without the extension
  std::string_view text;  ///< file contents
};

}  // namespace consim::base
