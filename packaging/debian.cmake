# The Debian package of what packaging/program has put into the folder $STAGE.
set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME consim)
string(REPLACE ".dev" "~dev" CPACK_PACKAGE_VERSION "$ENV{VERSION}")  # so that dpkg sorts it before the release
set(CPACK_PACKAGE_CONTACT "The consim authors <authors@consim.invalid>")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "Discrete-event simulation and analysis of decentralized deep learning")
set(CPACK_PACKAGE_DESCRIPTION "consim simulates a cluster that trains a neural network without a central server. The training is real,
the cluster is simulated: compute times, links, contention and stragglers.")
set(CPACK_INSTALLED_DIRECTORIES "$ENV{STAGE}" usr)
set(CPACK_PACKAGING_INSTALL_PREFIX "/")
set(CPACK_PACKAGE_FILE_NAME consim)  # not that of the package
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_ARCHITECTURE amd64)
set(CPACK_DEBIAN_PACKAGE_SECTION science)
set(CPACK_DEBIAN_PACKAGE_DEPENDS "libc6 (>= 2.28)")
set(CPACK_DEBIAN_PACKAGE_SUGGESTS "g++, cmake")
set(CPACK_DEBIAN_COMPRESSION_TYPE xz)
set(CPACK_THREADS 0)  # all
