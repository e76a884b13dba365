//! What a plan needs of the network.

use partita_nemesis::sandbox::{NetworkKind, SandboxOptions};

use super::Plan;

impl Plan {
    /// The network to build.
    pub(crate) fn wishes(&self) -> SandboxOptions {
        let mut faults = self.planned().map(|(fault, _)| fault);
        SandboxOptions {
            network: self.network,
            prefer_switch: faults.any(|fault| !fault.networks().contains(&NetworkKind::Netns)),
            tcp: self.tcp,
        }
    }
}
