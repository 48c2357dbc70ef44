consim_listed_parts(networks network.h models/networks)
consim_listed_parts(datasets dataset.h models/datasets)
consim_listed_parts(partitions partition.h models/partitions)
consim_embed(digits consim::models::embedded_digits models/datasets/digits.h datasets/digits.gz)
consim_add_module(models
  HEADERS batch_assembly.h clients.h dataset.h dataset_files.h download.h loss.h model_learner.h module_file.h network.h network_learner.h draws.h
          operator_work.h partition.h quadratic.h sample_plan.h samples.h subwords.h networks/norm.h ${networks_headers} ${datasets_headers}
          kernels/convolution.h kernels/fused_norm.h kernels/mlp_gradient.h kernels/norm_loops.h kernels/pool_loops.h
          kernels/product.h kernels/selection.h
          partitions/dealing.h ${partitions_headers}
          files/data_file_keys.h files/data_files.h files/packed_file.h files/npy_file.h
          installed_gpus.h
  SOURCES batch_assembly.cpp clients.cpp dataset.cpp download.cpp loss.cpp model_learner.cpp module_file.cpp network.cpp
          network_learner.cpp draws.cpp operator_work.cpp partition.cpp quadratic.cpp sample_plan.cpp samples.cpp subwords.cpp ${datasets_sources} "${digits}"
          installed_gpus.cpp partitions/dealing.cpp ${partitions_sources}
          files/data_files.cpp files/packed_file.cpp files/npy_file.cpp
  PUBLIC consim::learning consim::base consim::description
  PRIVATE LibArchive::LibArchive ZLIB::ZLIB Boost::headers ${CMAKE_DL_LIBS})
target_compile_definitions(consim_models PRIVATE CONSIM_VERSION="${CONSIM_VERSION}")
consim_use_profile(consim_models simulator)
add_subdirectory(kernels)

# Modules that are loaded on demand, for subword tokenization and for downloads.
if(TARGET consim_sentencepiece)
  add_subdirectory(subwords)
  add_dependencies(consim_models consim_subwords)
endif()
if(CONSIM_MODULES AND consim_has_downloads)
  add_subdirectory(download)
  add_dependencies(consim_models consim_download)
endif()

if(CONSIM_TORCH)
  add_subdirectory(torch)
endif()
