#include "sim/record/row_table.h"

#include <hdf5.h>

#include <algorithm>

#include "sim/record/layout.h"

namespace consim::record {

using results::Handle;
using results::own;
using results::require;

void TextRows::append(results::Hdf5Id dataset, const std::vector<std::string>& texts) {
  for (const std::string& text : texts) {
    const hsize_t start = start_of_chunk();
    if (rows_ == start) std::ranges::fill(chunk_, Reference{});
    auto known = known_.find(text);
    if (known == known_.end()) known = known_.emplace(text, store(dataset, text)).first;
    chunk_[rows_ - start] = known->second;
    ++rows_;
    if (start_of_chunk() == start && &text != &texts.back()) continue;
    require(H5Dwrite_chunk(dataset, H5P_DEFAULT, 0, &start, chunk_.size() * sizeof(Reference),
                           chunk_.data()),
            "write texts");
  }
}

// HDF5 creates the reference when the string is written to the next row.
TextRows::Reference TextRows::store(results::Hdf5Id dataset, const std::string& text) const {
  constexpr const char* kWhat = "store a text";
  const hsize_t start = start_of_chunk(), next = rows_, one = 1;
  const Handle memory = own(H5Screate(H5S_SCALAR), H5Sclose, kWhat);
  const Handle row = own(H5Dget_space(dataset), H5Sclose, kWhat);
  require(H5Sselect_hyperslab(row.id(), H5S_SELECT_SET, &next, nullptr, &one, nullptr), kWhat);
  const char* characters = text.c_str();
  require(H5Dwrite(dataset, any_text_type().id(), memory.id(), row.id(), H5P_DEFAULT,
                   static_cast<const void*>(&characters)),
          kWhat);
  require(H5Fflush(dataset, H5F_SCOPE_GLOBAL), kWhat);
  std::vector<Reference> stored(chunk_.size());
  std::uint32_t filters = 0;
  require(H5Dread_chunk(dataset, H5P_DEFAULT, &start, &filters, stored.data()), kWhat);
  return stored[rows_ - start];
}

}  // namespace consim::record
