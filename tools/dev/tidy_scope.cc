// A plugin that keeps clang-tidy out of system headers. Findings there are never shown, but the
// search for them takes two thirds of the time. lint.py builds and loads it.
#include <clang-tidy/ClangTidyCheck.h>
#include <clang-tidy/ClangTidyModule.h>
#include <clang-tidy/ClangTidyModuleRegistry.h>

#include <vector>

namespace {

using clang::ast_matchers::MatchFinder;

/// The translation unit is matched before its children are visited, so all checks get this scope.
class OwnCode final : public clang::tidy::ClangTidyCheck {
 public:
  using ClangTidyCheck::ClangTidyCheck;

  void registerMatchers(MatchFinder* finder) override {
    finder->addMatcher(clang::ast_matchers::translationUnitDecl(), this);
  }

  void check(const MatchFinder::MatchResult& match) override {
    const clang::SourceManager& files = *match.SourceManager;
    std::vector<clang::Decl*> ours;
    // What is not loaded yet is in the precompiled header, which has system headers alone.
    for (clang::Decl* declaration : match.Context->getTranslationUnitDecl()->noload_decls())
      if (!files.isInSystemHeader(files.getExpansionLoc(declaration->getLocation())))
        ours.push_back(declaration);
    match.Context->setTraversalScope(ours);
  }
};

class Module final : public clang::tidy::ClangTidyModule {
  void addCheckFactories(clang::tidy::ClangTidyCheckFactories& factories) override {
    factories.registerCheck<OwnCode>("cairn-own-code");
  }
};

const clang::tidy::ClangTidyModuleRegistry::Add<Module> kModule("cairn", "Limits the scope.");

}  // namespace
