consim_add_test(base
  SOURCES archive.cpp bleu.cpp compiler.cpp cores.cpp errors.cpp quantity.cpp random.cpp
     files.cpp text_table.cpp unicode.cpp
  LINK consim::base rapidcheck)
