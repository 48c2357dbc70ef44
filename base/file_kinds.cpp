#include "base/file_kinds.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <locale>

#include "base/errors.h"
#include "base/text_table.h"

namespace consim::base {

namespace {

constexpr std::size_t kSniffedBytes = std::size_t{1} << 16;

struct FileSignature {
  std::string_view beginnings;  // alternatives, separated by |; letter case is ignored
  unsigned group;
  std::string_view name;
  std::string_view advice = {};
  std::string_view within = {};  // must also occur in the first kSniffedBytes
};

constexpr std::string_view kZipStart = "PK\x03\x04";
constexpr std::string_view kFromSheet =
    "export the sheet, or load it with pandas.read_excel and convert it";
constexpr std::string_view kFromTorch = "load it with torch.load and convert it";
constexpr std::string_view kListLinks =
    "list its links in a CSV table with the columns source, target, bandwidth and latency";

// The first match counts.
constexpr FileSignature kFileSignatures[] = {
    {kZipStart, FileKinds::kDocument, "an Excel workbook", kFromSheet, "xl/work"},
    {kZipStart, FileKinds::kDocument, "an OpenDocument spreadsheet", kFromSheet,
     "opendocument.spreadsheet"},
    {kZipStart, FileKinds::kDocument, "a PyTorch file", kFromTorch, "/data.pkl"},
    {kZipStart, FileKinds::kZip, "a NumPy archive (.npz)", "load it with numpy.load and convert it",
     ".npy"},
    {kZipStart, FileKinds::kZip, "a zip archive", "unpack it first"},
    {"\xD0\xCF\x11\xE0", FileKinds::kDocument, "an Excel workbook or another Office file",
     kFromSheet},
    {"MATLAB 5.0 MAT-file|MATLAB 7.3 MAT-file", FileKinds::kDocument, "a MATLAB file",
     "export it from MATLAB, for example with writematrix(A, \"a.csv\")"},
    {"\x93NUMPY", FileKinds::kNumpy, "a NumPy array",
     "load it with numpy.load and convert it, for example with numpy.savetxt"},
    {"\x1F\x8B", FileKinds::kGzip, "a gzip file", "unpack it with gunzip"},
    {"\3757zXZ|BZh91AY|\x28\xB5\x2F\xFD", FileKinds::kBinary,
     "a compressed file (xz, bzip2 or zstd)", "unpack it first"},
    {"\x80\x02\x8A\x0A", FileKinds::kBinary, "a PyTorch file", kFromTorch},
    {"\x80\x02|\x80\x03|\x80\x04|\x80\x05", FileKinds::kBinary, "a Python pickle",
     "if you trust it, load it with pickle.load and convert it"},
    {"\x89HDF", FileKinds::kBinary, "an HDF5 file", "load it with h5py and convert it"},
    {"PAR1\x15", FileKinds::kBinary, "a Parquet table",
     "load it with pandas.read_parquet and convert it"},
    {"%PDF-", FileKinds::kBinary, "a PDF document"},
    {"\x89PNG|\xFF\xD8\xFF|GIF87a|GIF89a", FileKinds::kBinary, "an image"},
    {"<svg", FileKinds::kMarkup, "an image"},
    {"<!DOCTYPE html|<html", FileKinds::kStandIn, "an HTML page",
     "if you downloaded it, use the link to the raw file"},
    {"version https://git-lfs", FileKinds::kStandIn, "a Git LFS pointer",
     "fetch its content with `git lfs pull`"},
    {"<platform", FileKinds::kMarkup, "a SimGrid platform", kListLinks},
    {"<system", FileKinds::kMarkup, "an NCCL topology", kListLinks, "<cpu"},
    {"<topology", FileKinds::kMarkup, "an hwloc topology", kListLinks, "<object"},
    {"SwitchName=|BlockName=", FileKinds::kMarkup, "a Slurm topology.conf", kListLinks},
    {"{", FileKinds::kGraph, "a node-link graph in JSON",
     "convert it with networkx.node_link_graph and networkx.write_graphml", "\"nodes\""},
    {"{", FileKinds::kGraph, "JSON", "load it with json.load and convert it"},
    {"[{|[\n", FileKinds::kMarkup, "JSON", "load it with json.load and convert it"},
    {">>graph6<<", FileKinds::kGraph, "a graph6 file",
     "convert it with networkx.read_graph6 and networkx.write_graphml"},
    {"LEDA.GRAPH", FileKinds::kGraph, "a LEDA graph",
     "convert it with networkx.read_leda and networkx.write_graphml"},
    {"dl n=|dl nr=|dl nm=", FileKinds::kGraph, "a UCINET graph", "export it from UCINET as Pajek"},
};

const FileSignature* signature_of(std::string_view content) {
  const auto small = [](char c) { return std::tolower(c, std::locale::classic()); };
  for (const FileSignature& signature : kFileSignatures)
    for (std::string_view rest = signature.beginnings; !rest.empty();) {
      const std::string_view beginning = rest.substr(0, rest.find('|'));
      rest.remove_prefix(std::min(beginning.size() + 1, rest.size()));
      if (std::ranges::equal(content.substr(0, beginning.size()), beginning, {}, small, small) &&
          content.substr(0, kSniffedBytes).find(signature.within) != std::string_view::npos)
        return &signature;
    }
  return nullptr;
}

// Skips whitespace, comments and XML declarations, unless they begin a signature.
std::string_view without_preamble(std::string_view text) {
  text = without_bom(text.substr(0, kSniffedBytes));
  for (;;) {
    text.remove_prefix(std::min(text.find_first_not_of(" \t\r\n"), text.size()));
    const std::string_view end = text.starts_with('#')                              ? "\n"
                                 : text.starts_with("<!--")                         ? "-->"
                                 : text.starts_with("<?") || text.starts_with("<!") ? ">"
                                                                                    : "";
    const std::size_t at = text.find(end);
    if (end.empty() || at == std::string_view::npos || signature_of(text) != nullptr) return text;
    text.remove_prefix(at + end.size());
  }
}

}  // namespace

void refuse_signature(std::string_view content, const std::string& file, std::string_view expected,
                      unsigned kinds) {
  const FileSignature* found = signature_of(content);
  if (found == nullptr || (found->group & kinds) == 0) return;
  refuse_file(
      file, fmt::format("is {}", found->name),
      fmt::format("expected {}{}{}", expected, found->advice.empty() ? "" : "; ", found->advice));
}

void refuse_known_file(const std::string& file, std::string_view expected, unsigned kinds) {
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(file, ignored)) return;  // a pipe can't be read again
  std::string start(kSniffedBytes, '\0');
  std::ifstream stream(file, std::ios::binary);
  stream.read(start.data(), std::ssize(start));
  start.resize(static_cast<std::size_t>(stream.gcount()));
  refuse_signature(without_preamble(start), file, expected, kinds);
}

void refuse_known_data_file(const std::string& file, std::string_view expected, unsigned kinds) {
  try {
    refuse_known_file(file, expected, kinds);
  } catch (const InputError& error) {
    Problem problem = error.problems().front();
    problem.offset = 0;
    throw InputError(problem);
  }
}

}  // namespace consim::base
