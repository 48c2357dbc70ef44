# cmake -DOUTPUT=FILE.cpp -DPAGE=FOLDER -P embed.cmake
#
# Embeds the page's files in a source file that defines report_parts().
set(text "#include \"analysis/report/report_parts.h\"\n\nnamespace consim::analysis {\n\nReportParts report_parts() {\n  return {\n")
foreach(file "${PAGE}/page.html" "${PAGE}/page.css" "${PAGE}/page.js" "${PAGE}/scales.js")
  file(READ "${file}" part)
  string(APPEND text "R\"consim_part(${part})consim_part\",\n")
endforeach()
string(APPEND text "};\n}\n\n}  // namespace consim::analysis\n")
file(WRITE "${OUTPUT}" "${text}")
