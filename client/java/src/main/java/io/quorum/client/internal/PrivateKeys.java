package io.quorum.client.internal;

import static java.nio.charset.StandardCharsets.US_ASCII;

import com.google.protobuf.ByteString;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.Signature;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Base64;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Reads a private key in PEM. The JDK knows only PKCS #8, but cert-manager and older versions of
 * OpenSSL write PKCS #1 or SEC 1, which are its payload.
 */
final class PrivateKeys {
  private static final Pattern PEM =
      Pattern.compile("-----BEGIN (RSA |EC )?PRIVATE KEY-----([A-Za-z0-9+/=\\s]+)-----END");
  private static final int SEQUENCE = 0x30;
  private static final int OCTET_STRING = 0x04;
  private static final ByteString VERSION_ZERO = ByteString.copyFrom(new byte[] {2, 1, 0});

  private PrivateKeys() {}

  /** Returns the key in PEM, after checking that it belongs to the certificate's public key. */
  static ByteString toPkcs8(ByteString pem, PublicKey publicKey) throws GeneralSecurityException {
    String type = publicKey.getAlgorithm();
    if (!type.equals("RSA") && !type.equals("EC")) {
      throw new GeneralSecurityException("tls.crt has an " + type + " key; use RSA or ECDSA");
    }
    Matcher match = PEM.matcher(pem.toString(US_ASCII));
    if (!match.find()) {
      throw new GeneralSecurityException("tls.key has no unencrypted private key in PEM");
    }
    try {
      ByteString der = ByteString.copyFrom(Base64.getMimeDecoder().decode(match.group(2)));
      if (match.group(1) != null) {
        ByteString fields = VERSION_ZERO.concat(algorithm(publicKey));
        der = element(SEQUENCE, fields.concat(element(OCTET_STRING, der)));
      }
      var spec = new PKCS8EncodedKeySpec(der.toByteArray());
      checkPair(KeyFactory.getInstance(type).generatePrivate(spec), publicKey);
      String text = Base64.getMimeEncoder().encodeToString(der.toByteArray());
      return ByteString.copyFromUtf8(
          "-----BEGIN %1$s-----\n%2$s\n-----END %1$s-----\n".formatted("PRIVATE KEY", text));
    } catch (GeneralSecurityException | IllegalArgumentException e) {
      throw new GeneralSecurityException("tls.key is not the key of tls.crt", e);
    }
  }

  private static void checkPair(PrivateKey key, PublicKey publicKey)
      throws GeneralSecurityException {
    boolean rsa = publicKey.getAlgorithm().equals("RSA");
    Signature signature = Signature.getInstance(rsa ? "SHA256withRSA" : "SHA256withECDSA");
    signature.initSign(key);
    byte[] signed = signature.sign();
    signature.initVerify(publicKey);
    if (!signature.verify(signed)) {
      throw new GeneralSecurityException("the signature does not verify");
    }
  }

  /** Returns the AlgorithmIdentifier, which is the first field of an encoded public key. */
  private static ByteString algorithm(PublicKey key) {
    byte[] der = key.getEncoded();
    int start = der[1] >= 0 ? 2 : 2 + (der[1] & 0x7f);
    return ByteString.copyFrom(der, start, 2 + der[start + 1]);
  }

  private static ByteString element(int tag, ByteString content) {
    int size = content.size();
    byte[] head;
    if (size < 0x80) {
      head = new byte[] {(byte) tag, (byte) size};
    } else if (size < 0x100) {
      head = new byte[] {(byte) tag, (byte) 0x81, (byte) size};
    } else {
      head = new byte[] {(byte) tag, (byte) 0x82, (byte) (size >> 8), (byte) size};
    }
    return ByteString.copyFrom(head).concat(content);
  }
}
