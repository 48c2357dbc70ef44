#include "analysis/latex_text.h"

#include <optional>
#include <span>
#include <string_view>
#include <utility>

namespace consim::analysis {
namespace {

using LatexSign = std::pair<std::string_view, std::string_view>;

// clang-format off
// LaTeX's default fonts render < > | as other glyphs. After a row's \\, a "[" would start a spacing
// argument. Greek capitals that look like Latin ones have no command.
constexpr LatexSign kTextSigns[] = {
    {"\\", "\\textbackslash{}"}, {"~", "\\~{}"}, {"^", "\\^{}"}, {"<", "\\textless{}"},
    {">", "\\textgreater{}"}, {"|", "\\textbar{}"}, {"[", "{[}"}, {"&", "\\&"}, {"%", "\\%"},
    {"$", "\\$"}, {"#", "\\#"}, {"_", "\\_"}, {"{", "\\{"}, {"}", "\\}"}, {"\u2009", "\\,"},
    {"\u202f", "\\,"}, {"Α", "A"}, {"Β", "B"}, {"Ε", "E"}, {"Ζ", "Z"}, {"Η", "H"}, {"Ι", "I"},
    {"Κ", "K"}, {"Μ", "M"}, {"Ν", "N"}, {"Ο", "O"}, {"Ρ", "P"}, {"Τ", "T"}, {"Χ", "X"},
};
constexpr LatexSign kMathSigns[] = {
    {"α", "\\alpha"}, {"β", "\\beta"}, {"γ", "\\gamma"}, {"δ", "\\delta"},
    {"ε", "\\varepsilon"}, {"ζ", "\\zeta"}, {"η", "\\eta"}, {"θ", "\\theta"}, {"ι", "\\iota"},
    {"κ", "\\kappa"}, {"λ", "\\lambda"}, {"μ", "\\mu"}, {"ν", "\\nu"}, {"ξ", "\\xi"},
    {"π", "\\pi"}, {"ρ", "\\rho"}, {"ς", "\\varsigma"}, {"σ", "\\sigma"}, {"τ", "\\tau"},
    {"υ", "\\upsilon"}, {"φ", "\\varphi"}, {"χ", "\\chi"}, {"ψ", "\\psi"}, {"ω", "\\omega"},
    {"ϵ", "\\epsilon"}, {"ϑ", "\\vartheta"}, {"ϕ", "\\phi"}, {"ϖ", "\\varpi"},
    {"ϱ", "\\varrho"}, {"Γ", "\\Gamma"}, {"Δ", "\\Delta"}, {"Θ", "\\Theta"}, {"Λ", "\\Lambda"},
    {"Ξ", "\\Xi"}, {"Π", "\\Pi"}, {"Σ", "\\Sigma"}, {"Υ", "\\Upsilon"}, {"Φ", "\\Phi"},
    {"Ψ", "\\Psi"}, {"Ω", "\\Omega"}, {"µ", "\\mu"}, {"∆", "\\Delta"}, {"Ω", "\\Omega"},
    {"≤", "\\leq"}, {"≥", "\\geq"}, {"≠", "\\neq"}, {"≈", "\\approx"}, {"∼", "\\sim"},
    {"≃", "\\simeq"}, {"≡", "\\equiv"}, {"∝", "\\propto"}, {"≪", "\\ll"}, {"≫", "\\gg"},
    {"±", "\\pm"}, {"∓", "\\mp"}, {"×", "\\times"}, {"÷", "\\div"}, {"·", "\\cdot"},
    {"⋅", "\\cdot"}, {"∗", "\\ast"}, {"∘", "\\circ"}, {"⊕", "\\oplus"}, {"⊗", "\\otimes"},
    {"⊙", "\\odot"}, {"→", "\\to"}, {"←", "\\leftarrow"}, {"↔", "\\leftrightarrow"},
    {"↑", "\\uparrow"}, {"↓", "\\downarrow"}, {"⇒", "\\Rightarrow"}, {"⇐", "\\Leftarrow"},
    {"⇔", "\\Leftrightarrow"}, {"∞", "\\infty"}, {"√", "\\surd"}, {"∇", "\\nabla"},
    {"∂", "\\partial"}, {"∑", "\\sum"}, {"∏", "\\prod"}, {"∫", "\\int"}, {"∈", "\\in"},
    {"∉", "\\notin"}, {"⊂", "\\subset"}, {"⊆", "\\subseteq"}, {"∪", "\\cup"}, {"∩", "\\cap"},
    {"∅", "\\emptyset"}, {"∀", "\\forall"}, {"∃", "\\exists"}, {"∧", "\\wedge"}, {"∨", "\\vee"},
    {"⊤", "\\top"}, {"⊥", "\\perp"}, {"ℓ", "\\ell"}, {"‖", "\\|"}, {"∥", "\\|"},
    {"⟨", "\\langle"}, {"⟩", "\\rangle"}, {"⌊", "\\lfloor"}, {"⌋", "\\rfloor"},
    {"⌈", "\\lceil"}, {"⌉", "\\rceil"}, {"⋆", "\\star"}, {"★", "\\star"}, {"✓", "\\surd"},
    {"✗", "\\times"}, {"⋯", "\\cdots"}, {"ο", "o"}, {"−", "-"}, {"′", "'"}, {"⁰", "^0"},
    {"¹", "^1"}, {"²", "^2"}, {"³", "^3"}, {"⁴", "^4"}, {"⁵", "^5"}, {"⁶", "^6"}, {"⁷", "^7"},
    {"⁸", "^8"}, {"⁹", "^9"}, {"⁺", "^+"}, {"⁻", "^-"}, {"ⁿ", "^n"}, {"₀", "_0"}, {"₁", "_1"},
    {"₂", "_2"}, {"₃", "_3"}, {"₄", "_4"}, {"₅", "_5"}, {"₆", "_6"}, {"₇", "_7"}, {"₈", "_8"},
    {"₉", "_9"}, {"₊", "_+"}, {"₋", "_-"}, {"ᵢ", "_i"}, {"ⱼ", "_j"}, {"ₖ", "_k"}, {"ₙ", "_n"},
    {"ₜ", "_t"},
};
// clang-format on

// Removes one of the signs from the start of the text, and returns its replacement.
std::optional<std::string_view> take_sign(std::string_view& text,
                                          std::span<const LatexSign> signs) {
  for (const auto& [sign, replacement] : signs)
    if (text.starts_with(sign)) {
      text.remove_prefix(sign.size());
      return replacement;
    }
  return std::nullopt;
}

}  // namespace

std::string latex_escaped(const std::string& text) {
  std::string escaped = text.starts_with('*') ? "{}" : "";  // a row's \\ would consume the star
  for (std::string_view rest = text; !rest.empty();) {
    if (const auto plain = take_sign(rest, kTextSigns)) {
      escaped += *plain;
    } else if (const auto math = take_sign(rest, kMathSigns)) {
      escaped.append("$").append(*math).append("$");
    } else {
      escaped += rest.front();
      if (rest.starts_with("--")) escaped += "{}";  // two hyphens would become a dash
      rest.remove_prefix(1);
    }
  }
  return escaped;
}

}  // namespace consim::analysis
