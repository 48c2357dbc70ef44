// Converts plain text to LaTeX that prints it, in pdfLaTeX and without packages.
//
//   latex_escaped("α ≤ 5%") == "$\\alpha$ $\\leq$ 5\\%"
//
// The text is never interpreted: a backslash or a dollar sign prints as itself. Greek letters and
// common mathematical symbols become commands. Other characters are kept; LaTeX knows accented
// Latin letters, and needs a package or another engine for other scripts.
#pragma once

#include <string>

namespace consim::analysis {

std::string latex_escaped(const std::string& text);

}  // namespace consim::analysis
