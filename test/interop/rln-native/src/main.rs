//! Verifies and times proofs with the crate that logos-delivery uses. Answers each line of its input with one line:
//!
//! - `verify PROOF ROOT EPOCH Y NULLIFIER IDENTIFIER SIGNAL`, all in hex: `true` or `false`
//! - `prove`: the milliseconds that one proof took, on one thread
use ark_serialize::CanonicalDeserialize;
use rln::prelude::*;
use std::{io, time::Instant};

fn main() {
    let rln = RLN::new().expect("the crate holds its key");
    for line in io::stdin().lines().map_while(Result::ok) {
        match line.strip_prefix("verify ") {
            Some(fields) => println!("{}", verify(&rln, fields).unwrap_or(false)),
            None => println!("{}", time_proof(&rln)),
        }
    }
}

fn verify(rln: &RLN, line: &str) -> Option<bool> {
    let fields: Option<Vec<_>> = line.split(' ').map(|text| hex::decode(text).ok()).collect();
    let [proof, root, epoch, y, nullifier, identifier, signal] = &fields?[..] else {
        return None;
    };
    let number = |bytes: &[u8]| Fr::deserialize_compressed(bytes).ok();
    let values = RLNProofValues::new(
        number(root)?,
        hash_to_field_le(signal),
        poseidon_hash(&[hash_to_field_le(epoch), hash_to_field_le(identifier)]),
        number(y)?,
        number(nullifier)?,
    );
    let proof = Proof::deserialize_compressed(&proof[..]).ok()?;
    rln.verify_zk_proof(&proof, &values).ok()
}

fn time_proof(rln: &RLN) -> u128 {
    let (secret, random) = keygen();
    let (limit, id) = (Fr::from(20), Fr::from(0));
    let (path, sides) = (vec![random; 20], vec![0; 20]);
    let inputs = RLNWitnessInput::new(secret, limit, id, path, sides, random, random)
        .expect("the id is below the limit");
    let start = Instant::now();
    rln.generate_rln_proof(&inputs).expect("the inputs fit");
    start.elapsed().as_millis()
}
