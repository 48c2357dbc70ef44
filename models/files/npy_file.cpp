#include "models/files/npy_file.h"

#include <archive.h>
#include <archive_entry.h>
#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <memory>

#include "base/check.h"
#include "base/errors.h"
#include "base/files.h"

namespace consim::models {

NpyArray::NpyArray(std::shared_ptr<ZipMember> file, const std::string& name)
    : NpyReader([file](std::span<std::byte> bytes) { file->read(bytes); },
                {.file = file->name(), .key = name + ".npy"}),
      file_(std::move(file)) {}

NpyArray::NpyArray(const ZipArchive& archive, const std::string& name)
    : NpyArray(std::make_shared<ZipMember>(archive, name + ".npy"), name) {}

NpyArray::NpyArray(const std::string& folder, const std::string& name)
    : NpyArray(std::make_shared<ZipMember>(folder + "/" + name + ".npy"), name) {}

void NpyArray::append_bytes(Bytes& out) {
  CONSIM_ASSERT(has_bytes(), shape().size());
  append_to(out);
  file_->end();
}

Floats NpyArray::floats() {
  Floats all = values<float>();
  file_->end();
  const auto wrong =
      std::ranges::find_if_not(all, [](float value) { return std::isfinite(value); });
  if (wrong != all.end())
    fail(fmt::format("value {} is {}", wrong - all.begin(), *wrong), "expected finite floats");
  return all;
}

std::vector<std::int64_t> NpyArray::integers() {
  CONSIM_ASSERT(!has_floats(), shape().size());
  std::vector<std::int64_t> all = values<std::int64_t>();
  file_->end();
  return all;
}

namespace {

// Returns a header of format version 1.0, padded to a multiple of 64 bytes with its 10-byte prefix.
std::string header_of(const std::vector<std::int64_t>& shape, bool as_double) {
  std::string sizes;
  for (const std::int64_t size : shape) sizes += fmt::format("{}, ", size);
  std::string text = fmt::format("{{'descr': '<f{}', 'fortran_order': False, 'shape': ({}), }}",
                                 as_double ? 8 : 4, sizes);
  text.append(63 - (text.size() + 10) % 64, ' ');
  text += '\n';
  std::string header("\x93NUMPY\x01\x00", 8);
  header += static_cast<char>(text.size() % 256);
  header += static_cast<char>(text.size() / 256);
  return header + text;
}

template <class T>
void append_numbers(const std::vector<double>& values, std::string& bytes) {
  for (const double value : values) {
    const T number = static_cast<T>(value);
    bytes.append(reinterpret_cast<const char*>(&number), sizeof number);
  }
}

struct Free {
  void operator()(archive* writer) const { archive_write_free(writer); }
  void operator()(archive_entry* entry) const { archive_entry_free(entry); }
};

class ZipWriter {
 public:
  explicit ZipWriter(int descriptor) : zip_(archive_write_new()) {
    archive_write_set_format_zip(zip_.get());
    require(archive_write_set_options(zip_.get(), "zip:compression=store"));
    require(archive_write_open_fd(zip_.get(), descriptor));
  }
  void add(const std::string& name, const std::string& bytes) {
    const std::unique_ptr<archive_entry, Free> entry(archive_entry_new());
    archive_entry_set_pathname_utf8(entry.get(), name.c_str());
    archive_entry_set_size(entry.get(), static_cast<la_int64_t>(bytes.size()));
    archive_entry_set_filetype(entry.get(), AE_IFREG);
    archive_entry_set_perm(entry.get(), 0644);
    archive_entry_set_mtime(entry.get(), 315'532'800, 0);  // zip timestamps start in 1980
    require(archive_write_header(zip_.get(), entry.get()));
    if (archive_write_data(zip_.get(), bytes.data(), bytes.size()) < 0) require(ARCHIVE_FATAL);
  }
  void close() { require(archive_write_close(zip_.get())); }

 private:
  void require(int result) const {
    if (result != ARCHIVE_OK) throw std::runtime_error(archive_error_string(zip_.get()));
  }
  std::unique_ptr<archive, Free> zip_;
};

}  // namespace

void write_npz(const std::string& file, const std::vector<base::NamedArray>& arrays,
               bool as_double) {
  base::PartFile part(file);
  try {
    ZipWriter zip(part.descriptor());
    for (const base::NamedArray& array : arrays) {
      std::string bytes = header_of(array.shape, as_double);
      if (as_double)
        append_numbers<double>(array.values, bytes);
      else
        append_numbers<float>(array.values, bytes);
      zip.add(array.name + ".npy", bytes);
    }
    zip.close();
  } catch (const std::runtime_error& error) {
    base::refuse_file(file, error.what());
  }
  part.commit();
}

}  // namespace consim::models
