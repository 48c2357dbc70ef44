# The documentation site. `./dev docs` builds it in build/docs, where it can be read without a server or a network.
site_name: consim
site_description: Discrete-event simulation and analysis of decentralized deep learning
docs_dir: ..
site_dir: ../../build/docs
use_directory_urls: false  # links name index.html, as file:// requires
exclude_docs: |
  /site/
  /study/*/
  __pycache__/
not_in_nav: /source/
hooks: [hooks.py]
extra_css: [assets/site.css]

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

theme:
  name: material
  font: false  # system fonts instead of web fonts
  icon:
    logo: material/graph-outline
  favicon: assets/favicon.svg
  palette:
    primary: indigo
    accent: indigo
  features:
    - content.code.copy
    - navigation.footer
    - navigation.sections
    - navigation.tabs
    - toc.follow

markdown_extensions:
  - admonition
  - tables
  - toc: {permalink: true, toc_depth: 3}
  - pymdownx.arithmatex: {generic: true}
  - pymdownx.details
  - pymdownx.highlight: {pygments_lang_class: true}
  - pymdownx.superfences

plugins:
  - search:
      separator: '[\s\-,:;!?=\[\]()"/]+|\.(?!\d)|&[lg]t;'
  - mkdocstrings:
      handlers:
        python:
          paths: [../../python]
          options:
            allow_inspection: false  # never import the package
            docstring_style: google
            docstring_section_style: list
            extensions: [api_reference]
            filters: ["!^_"]
            heading_level: 3
            members_order: source
            merge_init_into_class: true
            separate_signature: true
            show_labels: false
            show_root_heading: true
            show_signature_annotations: true
            show_source: false
            show_symbol_type_heading: true
            signature_crossrefs: true

# Pages appear under their own titles.
nav:
  - Home: index.md
  - Tutorials:
      - install.md
      - tutorial.md
      - tutorial-python.md
      - tutorial-compare.md
      - tutorial-launch.md
      - tutorial-large.md
      - first-steps.md
      - gallery.md
  - How-to guides:
      - Models and data:
          - python.md
          - launch.md
          - own-data.md
          - non-iid.md
          - language-models.md
          - metrics.md
          - model-files.md
          - large-models.md
      - The simulated cluster:
          - cost.md
          - explain.md
          - timing.md
          - clusters.md
          - topologies.md
          - faults.md
      - Algorithms:
          - algorithms.md
          - consensus-control.md
          - adding-an-algorithm.md
      - Experiments:
          - compare.md
          - consensus-study.md
          - sweeps.md
          - executors.md
          - checkpoints.md
          - figures.md
          - gpu.md
          - with-other-tools.md
  - Explanation:
      - time-and-order.md
      - spectral-gap.md
      - validation.md
      - reproductions.md
      - benchmarks.md
      - study.md
      - performance.md
  - Reference:
      - commands.md
      - scenario.md
      - formulas.md
      - api.md
      - python-reference.md
      - launch-reference.md
      - critical-path.md
      - clients.md
      - tables.md
      - result-file.md
      - json.md
      - reliability.md
  - Project:
      - source/CHANGELOG.md.md
      - source/citing.md
      - source/CONTRIBUTING.md.md
