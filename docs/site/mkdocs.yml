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
  - pymdownx.highlight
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

nav:
  - Home: index.md
  - Tutorials:
      - Installation: install.md
      - First steps with the command: tutorial.md
      - First steps in Python: tutorial-python.md
      - Your torchrun script across regions: tutorial-launch.md
      - Gossip or all-reduce? (notebook): first-steps.md
      - Gallery: gallery.md
  - How-to guides:
      - Models and data:
          - Custom models in Python: python.md
          - Launching torch.distributed scripts: launch.md
          - Custom datasets: own-data.md
          - TorchScript models: own-networks.md
          - Non-IID data: non-iid.md
          - Language models and translation: language-models.md
          - Step functions and data formats: step-functions.md
          - Custom optimizers and schedulers: optimizers.md
          - Custom metrics and callbacks: metrics.md
          - Fine-tuning with Hugging Face and LoRA: fine-tuning.md
          - Trained models: model-files.md
          - Mixed precision: mixed-precision.md
          - Gradient accumulation and threads: large-batches.md
          - Large models and memory: large-models.md
      - The simulated cluster:
          - Training time and traffic: cost.md
          - Devices and networks: clusters.md
          - Topologies: topologies.md
          - Stragglers: stragglers.md
          - Churn, outages and message loss: faults.md
          - Byzantine nodes: byzantine.md
          - Client sampling: client-sampling.md
      - Algorithms:
          - Choosing an algorithm: algorithms.md
          - Consensus control: consensus-control.md
          - Custom algorithms in Python: python-algorithms.md
          - Custom algorithms in C++: adding-an-algorithm.md
      - Experiments:
          - Sweeps and hyperparameter tuning: sweeps.md
          - Checkpoints and resuming: checkpoints.md
          - Early stopping: early-stopping.md
          - Figures and tables: figures.md
          - Training on a GPU: gpu.md
          - Slurm and MPI: scaling.md
          - Weights & Biases, TensorBoard, Hydra, submitit: with-other-tools.md
  - Explanation:
      - How the simulation works: time-and-order.md
      - Spectral gap and consensus distance: spectral-gap.md
      - Validation of simulated times: validation.md
      - Algorithm benchmarks: benchmarks.md
      - Reference accuracies: results.md
      - The consensus control study: study.md
      - Performance: performance.md
  - Reference:
      - Scenario file: scenario.md
      - Tables: tables.md
      - Algorithm formulas: formulas.md
      - Python API: api.md
      - Result file: result-file.md
      - JSON output: json.md
      - Guarantees and compatibility: reliability.md
