//! The attribute `#[boxed]`. Other crates use it as `cairn_runtime::boxed`.
//!
//! `async-trait` and `async-recursion` box futures too, but add bounds such as `'a: 'b`. Under such a bound, rustc keeps
//! no proof that a type is `Send`, and repeats it for each value that the future holds. That costs about a second for
//! each function that uses `Model`. This macro needs no bounds, because all parameters share one lifetime.

use proc_macro::TokenStream;
use quote::quote;
use syn::parse::ParseStream;
use syn::visit_mut::{self, VisitMut};
use syn::{
    Attribute, Lifetime, ParenthesizedGenericArguments, Receiver, ReceiverKind, ReturnType, TraitItemFn, TypeReference,
    Visibility, parse_macro_input, parse_quote,
};

/// Makes an `async fn` return a boxed future, so that its own crate compiles it. Without the box, every crate that
/// awaits the function compiles it again, with everything that it awaits. Put `#[boxed]` on each public `async fn` that
/// is more than a few lines of work. A call then costs one allocation.
///
/// The function must not be generic: write `&T` and `Route<'_>` instead of naming a lifetime. A trait's method needs the
/// attribute in the trait and in each implementation.
#[proc_macro_attribute]
pub fn boxed(_: TokenStream, function: TokenStream) -> TokenStream {
    let (attributes, visibility, TraitItemFn { sig: mut signature, default: body, .. }) =
        parse_macro_input!(function with parse_function);
    if signature.asyncness.take().is_none() || !signature.generics.params.is_empty() {
        let message = "#[boxed] needs an async function without generic parameters";
        return syn::Error::new_spanned(signature, message).into_compile_error().into();
    }
    let mut borrows = Borrows { exist: false };
    signature.inputs.iter_mut().for_each(|input| borrows.visit_fn_arg_mut(input));
    let lifetime = borrows.exist.then(|| quote!(+ 'boxed));
    if borrows.exist {
        signature.generics.params.push(parse_quote!('boxed));
    }
    let output = match &signature.output {
        ReturnType::Default => quote!(()),
        ReturnType::Type(_, output) => quote!(#output),
    };
    signature.output = parse_quote!(-> ::std::pin::Pin<Box<dyn Future<Output = #output> + Send #lifetime>>);
    let Some(mut body) = body else { return quote!(#(#attributes)* #signature;).into() };
    body.stmts = parse_quote!(Box::pin(async move #body));
    quote!(#(#attributes)* #visibility #signature #body).into()
}

/// Parses a function, with or without a body.
fn parse_function(input: ParseStream<'_>) -> syn::Result<(Vec<Attribute>, Visibility, TraitItemFn)> {
    Ok((Attribute::parse_outer(input)?, input.parse()?, input.parse()?))
}

/// Gives every elided lifetime the name `'boxed`.
struct Borrows {
    exist: bool,
}

impl VisitMut for Borrows {
    fn visit_lifetime_mut(&mut self, lifetime: &mut Lifetime) {
        if lifetime.ident == "_" {
            *lifetime = parse_quote!('boxed);
            self.exist = true;
        }
    }

    fn visit_receiver_mut(&mut self, receiver: &mut Receiver) {
        if let ReceiverKind::Reference(_, lifetime, _) = &mut receiver.kind {
            lifetime.get_or_insert_with(|| parse_quote!('_));
        }
        visit_mut::visit_receiver_mut(self, receiver);
    }

    fn visit_type_reference_mut(&mut self, reference: &mut TypeReference) {
        reference.lifetime.get_or_insert_with(|| parse_quote!('_));
        visit_mut::visit_type_reference_mut(self, reference);
    }

    /// Skips `Fn(&T)`, which must take any lifetime.
    fn visit_parenthesized_generic_arguments_mut(&mut self, _: &mut ParenthesizedGenericArguments) {}
}
