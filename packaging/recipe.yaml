# The Python package for conda, from the source above this folder:
#   rattler-build build --recipe packaging/recipe.yaml --output-dir dist/conda
schema_version: 1

context:
  version: 0.3.0

package:
  name: consim
  version: ${{ version }}

source:
  path: ..

build:
  script: ${{ PYTHON }} -m pip install . -vv --no-deps --no-build-isolation

# The libraries that cmake/ConsimDependencies.cmake requires, but LibTorch.
requirements:
  build:
    - gxx_${{ target_platform }} 16.*
    - cmake >=4.4
    - ninja
  host:
    - python <3.15  # as PyTorch has it
    - pip
    - scikit-build-core >=1.2
    - nanobind >=3.1,<4
    - cli11
    - coin-or-clp
    - eigen
    - fmt
    - hdf5 <2
    - libarchive
    - libblas
    - libboost-devel
    - libcholmod
    - liblapack
    - libutf8proc
    - nlohmann_json
    - pugixml
    - pytorch  # needs the same fmt
    - tomlplusplus
    - zlib
  run:
    - python
    - cloudpickle >=2
    - h5py >=3
    - matplotlib-base >=3.4
    - numpy >=1.21
    - pandas >=1.3
    - pytorch >=1.13
    - tqdm >=4.60
    - vl-convert-python >=1.3

tests:
  - python:
      imports: consim
  - script: python -m consim --version

about:
  summary: Discrete-event simulation and analysis of decentralized deep learning
  license: MIT
  license_file: LICENSE
