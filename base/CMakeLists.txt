consim_add_module(base
  HEADERS archive.h bleu.h cgroups.h check.h cores.h embedded_text.h errors.h hash.h large_variant.h locks.h memory.h node.h note.h npy_reader.h numerics_version.h files.h printable.h quantity.h random.h shared_library.h stop_request.h text_table.h
          time.h
          c_locale.h file_kinds.h joined.h large_variant_members.h names.h option_names.h table.h utf8.h
  SOURCES bleu.cpp check.cpp cores.cpp errors.cpp file_kinds.cpp npy_reader.cpp files.cpp locks.cpp memory.cpp names.cpp printable.cpp quantity.cpp random.cpp shared_library.cpp table.cpp text_table.cpp text_table_numbers.cpp time.cpp utf8.cpp
  PUBLIC fmt::fmt
  PRIVATE consim_utf8proc ${CMAKE_DL_LIBS})
consim_use_profile(consim_base simulator)
