// Implementations of the methods of spectrum(). Internal to this module.
#pragma once

#include "topologies/spectrum.h"

namespace consim::topologies {

/// Sets the spectral gap, and β and p, which follow from it.
void set_gap(Spectrum& result, double gap);
/// Sets λ₂, λ_n, β, the gap and p of a symmetric W from the extreme eigenvalues of I − W on the
/// complement of 1.
void set_ends(Spectrum& result, double mu2, double mu_n);

void sort_descending(Eigenvalues& eigenvalues);

Spectrum known_spectrum(const KnownEigenvalues& known, bool symmetric, bool eigenvalues);
Spectrum dense_spectrum(const MixingMatrix& w, const MixingCheck& check,
                        const SpectrumOptions& options);
/// Dense method for nonsymmetric W: β if W is doubly stochastic, and the eigenvalues of any W.
Spectrum dense_general_spectrum(const MixingMatrix& w, const MixingCheck& check, bool eigenvalues);
/// Runs shift-invert or Lanczos; kAuto picks the cheaper one. Requires symmetric W and n >= 2.
Spectrum iterative_spectrum(const MixingMatrix& w, const MixingCheck& check,
                            const SpectrumOptions& options);
/// Runs Lanczos for the largest singular value of W − J. Requires doubly stochastic W and n >= 2.
Spectrum iterative_general_spectrum(const MixingMatrix& w, const SpectrumOptions& options);

}  // namespace consim::topologies
