#include <cstdlib>

#include "apps/program.h"

int main(int argc, char** argv) {
  using namespace consim::apps;
  // packaging/start sets this variable if the system's loader can't start the executable. A batch
  // then starts its runs through the same script.
  if (const char* script = std::getenv("CONSIM_STARTED_BY")) own_program().file = script;
  return run_program(argc, argv);
}
