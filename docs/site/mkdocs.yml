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

# Pages appear under their own titles.
nav:
  - Home: index.md
  - Tutorials:
      - install.md
      - tutorial.md
      - tutorial-python.md
      - tutorial-compare.md
      - tutorial-cluster.md
      - tutorial-launch.md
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
      - Federated learning:
          - federated.md
      - The simulated cluster:
          - timing.md
          - explain.md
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
      - related-tools.md
  - Reference:
      - commands.md
      - scenario.md
      - formulas.md
      - api.md
      - python-reference.md
      - launch-reference.md
      - critical-path.md
      - clients.md
      - input-files.md
      - result-file.md
      - json.md
      - reliability.md
  - Project:
      - source/CHANGELOG.md.md
      - source/citing.md
      - source/CONTRIBUTING.md.md
