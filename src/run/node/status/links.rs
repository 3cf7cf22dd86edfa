//! Reports the certificate authorities by which this cluster recognises its linked regions, when they near their end.

use cairn_jobs::{Inquiry, JobError, Problem, ProblemSource};
use cairn_replication::regions::{Region, Regions};
use cairn_runtime::boxed;
use cairn_tls::expiry_of;
use cairn_types::UnixMillis;

use super::symptoms::of_certificate;

pub(crate) struct LinkProblems(pub(crate) Regions);

impl ProblemSource for LinkProblems {
    #[boxed]
    async fn problems(&self, inquiry: &Inquiry) -> Result<Vec<Problem>, JobError> {
        Ok(self.0.all().await?.iter().filter_map(|region| of_region(region, inquiry.now)).collect())
    }
}

fn of_region(region: &Region, now: UnixMillis) -> Option<Problem> {
    let contact = &region.contact;
    let trusted = if contact.balancer_cas.is_empty() {
        std::slice::from_ref(&contact.link_ca)
    } else {
        &contact.balancer_cas[..]
    };
    let expires = trusted.iter().filter_map(|certificate| expiry_of(certificate)).min()?;
    let name = format!("an authority of the link to the region {}", region.name);
    let advice = "link the regions anew with the next authority: `cairn admin region remove`, `invite` and `join`";
    of_certificate(&name, expires, now, advice)
}

#[cfg(test)]
mod tests {
    use cairn_tls::{Authority, certificates_in_pem};

    use super::{Region, UnixMillis, expiry_of, of_region};

    #[test]
    fn the_authority_of_a_link_is_a_problem_near_its_end() {
        let authority = Authority::generate().expect("an authority");
        let mut region = Region { name: "west".to_owned(), ..Region::default() };
        region.contact.link_ca =
            certificates_in_pem(authority.certificate_pem()).expect("a certificate").remove(0).into();
        let end = expiry_of(&region.contact.link_ca).expect("a date");
        let days_before = |days: u64| of_region(&region, UnixMillis(end.0 - days * 86_400_000));
        assert_eq!(days_before(31), None);
        assert!(days_before(29).is_some_and(|problem| problem.text.contains("region west expires at")));
    }
}
