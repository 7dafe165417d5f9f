// A clang-tidy plugin that keeps the AST matchers out of code whose findings are not reported.
//
// clang-tidy 16 runs every matcher on the whole translation unit, including each instantiation of
// the standard library, and only then applies --line-filter. This plugin applies that filter
// first. It does not affect the static analyzer or the checks of the preprocessor.
//
// If the macro RAFTKIT_LINT_SKIP_LIBRARY is defined, the parser also skips the function bodies in
// include/raftkit, so they are neither instantiated nor analyzed.

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <clang-tidy/ClangTidyCheck.h>
#include <clang-tidy/ClangTidyModule.h>
#include <clang-tidy/ClangTidyModuleRegistry.h>
#include <clang/Frontend/CompilerInstance.h>
#include <clang/Frontend/FrontendPluginRegistry.h>
#include <clang/Lex/PreprocessorOptions.h>

namespace {

using namespace clang;
using ast_matchers::MatchFinder;

bool is_class_in_namespace(const Decl& declaration) {
    return declaration.getKind() == Decl::CXXRecord && !declaration.isTemplated() &&
           declaration.getLexicalDeclContext()->isFileContext();
}

bool is_forwarding_function(const Decl& declaration) {
    const auto* function = dyn_cast<FunctionDecl>(&declaration);
    if (function == nullptr || !function->hasBody() || !function->getPrimaryTemplate())
        return false;
    const auto parameters = function->getPrimaryTemplate()->getTemplatedDecl()->parameters();
    return llvm::any_of(parameters, [](const ParmVarDecl* each) {
        return each->getType().getNonPackExpansionType()->isRValueReferenceType();
    });
}

class skip_unreported : public tidy::ClangTidyCheck {
public:
    skip_unreported(StringRef name, tidy::ClangTidyContext* context)
        : ClangTidyCheck(name, context), files_(context->getGlobalOptions().LineFilter) {}

    void registerMatchers(MatchFinder* finder) override {
        finder_ = finder;
        finder->addMatcher(ast_matchers::decl().bind("declaration"), this);
    }

    // The traversal copies its scope right after it has matched the translation unit. From then on,
    // the scope only determines the nodes whose parents a check can look up. The next match adds
    // the unreported code that checks consult: bugprone-forward-declaration-namespace compares the
    // names of all classes, and the analysis of mutations follows forwarding references.
    void check(const MatchFinder::MatchResult& match) override {
        auto* unit = match.Context->getTranslationUnitDecl();
        if (match.Nodes.getNodeAs<Decl>("declaration") == unit) {
            collect(unit);
            match.Context->setTraversalScope(scope_);
        } else if (!scope_.empty()) {
            llvm::append_range(scope_, unreported_classes_);
            llvm::append_range(scope_, forwarding_functions_);
            match.Context->setTraversalScope(std::exchange(scope_, {}));
            for (const auto* type : unreported_classes_) finder_->match(*type, *match.Context);
        }
    }

private:
    // An instantiated member has its name in the class, but it ends where it is defined.
    bool is_reported(const Decl& declaration) {
        const auto& sources = declaration.getASTContext().getSourceManager();
        return is_reported(sources, declaration.getLocation()) ||
               is_reported(sources, declaration.getEndLoc());
    }

    bool is_reported(const SourceManager& sources, SourceLocation location) {
        const auto id = sources.getFileID(sources.getExpansionLoc(location));
        const auto* file = sources.getFileEntryForID(id);
        if (file == nullptr) return false;
        const auto [entry, is_new] = reported_.try_emplace(id);
        const auto names_file = [&](const auto& each) {
            return file->getName().endswith(each.Name);
        };
        if (is_new) entry->second = llvm::any_of(files_, names_file);
        return entry->second;
    }

    // Adds the outermost reported declarations to the scope. A template of an unreported header
    // can contain some, because another file may define its members or specialize it.
    void collect(Decl* declaration) {
        if (is_reported(*declaration)) {
            scope_.push_back(declaration);
        } else if (auto* type = dyn_cast<ClassTemplateDecl>(declaration)) {
            collect(type->getTemplatedDecl());
            collect_instantiations(*type);
        } else if (auto* function = dyn_cast<FunctionTemplateDecl>(declaration)) {
            collect_instantiations(*function);
        } else if (auto* variable = dyn_cast<VarTemplateDecl>(declaration)) {
            collect_instantiations(*variable);
        } else if (auto* friendship = dyn_cast<FriendDecl>(declaration)) {
            if (auto* befriended = friendship->getFriendDecl()) collect(befriended);
        } else if (auto* context = dyn_cast<DeclContext>(declaration)) {
            if (is_class_in_namespace(*declaration)) unreported_classes_.push_back(declaration);
            if (is_forwarding_function(*declaration)) forwarding_functions_.push_back(declaration);
            for (auto* member : context->decls()) collect(member);
        }
    }

    template <class Template>
    void collect_instantiations(Template& pattern) {
        if (!pattern.isCanonicalDecl()) return;
        for (auto* instantiation : pattern.specializations()) collect(instantiation);
    }

    MatchFinder* finder_ = nullptr;
    std::vector<tidy::FileFilter> files_;
    llvm::DenseMap<FileID, bool> reported_;
    std::vector<Decl*> scope_;
    std::vector<Decl*> unreported_classes_;
    std::vector<Decl*> forwarding_functions_;
};

struct plugin : tidy::ClangTidyModule {
    void addCheckFactories(tidy::ClangTidyCheckFactories& factories) override {
        factories.registerCheck<skip_unreported>("raftkit-skip-unreported");
    }
};

const tidy::ClangTidyModuleRegistry::Add<plugin> registration("raftkit", "Skips unreported code.");

// clang keeps the bodies of constexpr functions and of those with a deduced return type.
struct library_skipper : ASTConsumer {
    bool shouldSkipFunctionBody(Decl* function) override {
        const auto& sources = function->getASTContext().getSourceManager();
        const SourceLocation location = sources.getExpansionLoc(function->getLocation());
        return sources.getFilename(location).contains("include/raftkit/");
    }
};

struct skip_library : PluginASTAction {
    ActionType getActionType() override { return AddBeforeMainAction; }
    bool ParseArgs(const CompilerInstance& compiler,
                   const std::vector<std::string>& /*arguments*/) override {
        return llvm::is_contained(compiler.getPreprocessorOpts().Macros,
                                  std::pair(std::string("RAFTKIT_LINT_SKIP_LIBRARY"), false));
    }
    std::unique_ptr<ASTConsumer> CreateASTConsumer(CompilerInstance& compiler,
                                                   StringRef /*file*/) override {
        compiler.getFrontendOpts().SkipFunctionBodies = true;
        return std::make_unique<library_skipper>();
    }
};

const FrontendPluginRegistry::Add<skip_library> skipper("raftkit-skip-library", "Skips bodies.");

}  // namespace
