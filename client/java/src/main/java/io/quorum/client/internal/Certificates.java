package io.quorum.client.internal;

import com.google.protobuf.ByteString;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Reads certificates in PEM as OpenSSL does. The JDK rejects a byte order mark, a key in the same
 * file, and the blocks TRUSTED CERTIFICATE.
 */
final class Certificates {
  private static final Pattern PEM =
      Pattern.compile(
          "(?m)^\\x{FEFF}?-----BEGIN ((?:X509 |TRUSTED )?CERTIFICATE)-----"
              + "([A-Za-z0-9+/=\\s]*)(-----END \\1-----)?");
  // The JDK would read a block that is commented out, and so trust a removed authority.
  private static final Pattern COMMENTED = Pattern.compile(".-----BEGIN ");
  private static final byte TRUSTED_USES = 0x30;
  private static final byte REJECTED_USES = (byte) 0xa0;
  // The object identifiers serverAuth and anyExtendedKeyUsage, in DER.
  private static final List<ByteString> SERVER_USES =
      List.of(ByteString.fromHex("06082b06010505070301"), ByteString.fromHex("0604551d2500"));

  private Certificates() {}

  /** Returns at least one certificate. With {@code asAuthorities}, omits the distrusted ones. */
  static List<Certificate> read(String name, ByteString file, boolean asAuthorities)
      throws CertificateException {
    var factory = CertificateFactory.getInstance("X.509");
    var found = new ArrayList<Certificate>();
    String text = file.toStringUtf8();
    Matcher block = PEM.matcher(text);
    try {
      if (!block.find() && !COMMENTED.matcher(text).find()) {
        // The JDK also reads DER and PKCS #7.
        found.addAll(factory.generateCertificates(file.newInput()));
      }
      for (block.reset(); block.find(); ) {
        if (block.group(3) == null) {
          throw new CertificateException("a certificate is cut off or damaged");
        }
        List<ByteString> parts =
            split(ByteString.copyFrom(Base64.getMimeDecoder().decode(block.group(2))));
        if (!asAuthorities || parts.size() == 1 || trustsServers(parts.get(1))) {
          found.add(factory.generateCertificate(parts.get(0).newInput()));
        }
      }
    } catch (CertificateException | IllegalArgumentException | IndexOutOfBoundsException e) {
      throw new CertificateException(name + " has no valid PEM certificate, or is cut off", e);
    }
    if (found.isEmpty()) {
      throw new CertificateException(name + " has no valid PEM certificate");
    }
    return found;
  }

  /** Returns the plain form that every transport of gRPC reads. */
  static ByteString toPem(List<Certificate> certificates) throws CertificateException {
    var text = new StringBuilder();
    for (Certificate certificate : certificates) {
      text.append("-----BEGIN CERTIFICATE-----\n")
          .append(Base64.getMimeEncoder().encodeToString(certificate.getEncoded()))
          .append("\n-----END CERTIFICATE-----\n");
    }
    return ByteString.copyFromUtf8(text.toString());
  }

  /** Judges the trust settings that follow the certificate in a TRUSTED CERTIFICATE. */
  private static boolean trustsServers(ByteString settings) {
    for (ByteString list : split(content(settings))) {
      byte tag = list.byteAt(0);
      if (tag == TRUSTED_USES || tag == REJECTED_USES) {
        boolean namesServers = split(content(list)).stream().anyMatch(SERVER_USES::contains);
        if (namesServers != (tag == TRUSTED_USES)) {
          return false;
        }
      }
    }
    return true;
  }

  /** Splits consecutive DER elements. */
  private static List<ByteString> split(ByteString der) {
    var elements = new ArrayList<ByteString>();
    for (ByteString rest = der; !rest.isEmpty(); ) {
      int size = headSize(rest) + content(rest).size();
      elements.add(rest.substring(0, size));
      rest = rest.substring(size);
    }
    return elements;
  }

  private static ByteString content(ByteString element) {
    int head = headSize(element);
    int size = head == 2 ? element.byteAt(1) : 0;
    for (int i = 2; i < head; i++) {
      size = (size << 8) | Byte.toUnsignedInt(element.byteAt(i));
    }
    return element.substring(head, head + size);
  }

  private static int headSize(ByteString element) {
    return element.byteAt(1) >= 0 ? 2 : 2 + (element.byteAt(1) & 0x7f);
  }
}
